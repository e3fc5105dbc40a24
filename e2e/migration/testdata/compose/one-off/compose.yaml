services:
  app:
    extends: {file: ../base.yaml, service: base}
    command: [/bin/sh, -c, ". /lib.sh; report seeded"]
    restart: on-failure
