# yaml-language-server: $schema=../../docs/job-file.schema.json
# A nightly dump of the database, to a volume that keeps one for each day of the week.
job: shop/dump
kind: cron
schedule: {cron: "0 3 * * *", zone: UTC}
image: postgres:17
command: |
  set -e
  pg_dump --format custom --file /dumps/new "$(cat /etc/db.url)"
  mv -v /dumps/new "/dumps/$(date +%a).dump"
files:
  /etc/db.url:
    endpoints: {service: "shop/${stage}/db", port: sql, line: "postgres://postgres@$(HOST):$(PORT)/postgres"}
secrets: {PGPASSWORD: "database#password"}
volumes: [{name: dumps, path: /dumps, size: 256MiB}]
retries: 3
timeout: 1h
resources: {cpus: 0.1, memory: 128MiB}
stages: {devel: {}, prod: {}}
