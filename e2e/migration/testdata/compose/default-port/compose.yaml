# The server listens on $PORT if that is set, and the file names its metrics port too.
services:
  app:
    extends: {file: ../base.yaml, service: base}
    image: ${REGISTRY}/web:1
    ports: ["3000:3000"]
    restart: always
  monitor:
    extends: {file: ../base.yaml, service: base}
    environment: {TARGET: "app:9464"}
    restart: always
