# yaml-language-server: $schema=../../docs/job-file.schema.json
# The app. It reads the database's address from a file whenever it connects, so it needs no reload.
job: shop/app
kind: service
variables:
  build: {required: true, pattern: "[a-z0-9]+", description: the build to run}
instances: 2
artifacts: [{uri: "file://../../build/examples/shop-${build}"}]
command: exec ./shop-${build} serve
update: {before: "./shop-${build} migrate"}
files:
  db.url:
    endpoints: {service: "shop/${stage}/db", port: sql, line: "postgres://postgres@$(HOST):$(PORT)/postgres"}
secrets: {PGPASSWORD: "database#password"}
ports: [http]
health: {http: {port: http, path: /healthz}, interval: 1s}
resources: {cpus: 0.1, memory: 64MiB}
stages: {devel: {}, prod: {}}
