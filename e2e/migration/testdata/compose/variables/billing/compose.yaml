# app.env uses a variable of `environment`, and the password is in the .env of this included project.
services:
  app:
    extends: {file: ../../base.yaml, service: base}
    command: [/bin/sh, -c, '. /lib.sh; report "$$BUCKET $$LOGIN"; idle']
    environment: {STAGE: prod, LOGIN: "scott/${DB_PASSWORD}"}
    env_file: app.env
    restart: always
