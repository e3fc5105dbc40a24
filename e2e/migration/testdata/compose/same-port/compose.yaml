# Both listen on port 80: app publishes it, and calls web there.
services:
  app:
    extends: {file: ../base.yaml, service: base}
    command: [/bin/sh, -c, '. /lib.sh; serve 80 proxy; report "$$(fetch $$UPSTREAM)"; idle']
    environment: {UPSTREAM: "http://web"}
    ports: ["80:80"]
    restart: always
  web:
    extends: {file: ../base.yaml, service: base}
    command: [/bin/sh, -c, ". /lib.sh; serve 80 page; idle"]
    restart: always
