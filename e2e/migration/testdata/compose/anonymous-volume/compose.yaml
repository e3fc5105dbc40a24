# The database adds a row at each start.
services:
  app:
    extends: {file: ../base.yaml, service: base}
    image: ${REGISTRY}/mysql:8
    volumes: [/var/lib/mysql]
    restart: always
