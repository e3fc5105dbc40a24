# yaml-language-server: $schema=../../docs/job-file.schema.json
# PostgreSQL, on a persistent volume and on whichever port is free.
job: shop/db
kind: service
image: postgres:17
args: [postgres, -p, $(PORT_SQL)]
ports: [sql]
secrets: {POSTGRES_PASSWORD: "database#password"}
health: {tcp: {port: sql}, interval: 1s}
volumes: [{name: data, path: /var/lib/postgresql/data, size: 256MiB}]
resources: {cpus: 0.5, memory: 256MiB}
stages: {devel: {}, prod: {}}
