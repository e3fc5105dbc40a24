# Only the image of app knows that it calls redis:6379.
services:
  app:
    extends: {file: ../base.yaml, service: base}
    image: ${REGISTRY}/redis-client:1
    restart: always
  redis:
    extends: {file: ../base.yaml, service: base}
    image: ${REGISTRY}/redis:7
    restart: always
