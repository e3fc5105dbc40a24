# yaml-language-server: $schema=../../../docs/job-file.schema.json
# What all of the team's services have in common. docs/users/fleets.md is the guide to this example.
job: analytics/${name}
kind: service
variables:
  githash: {required: true, pattern: "[0-9a-f]{7,40}", description: the build to run}
env: {GITHASH: "${githash}", LOG_LEVEL: debug}
labels: {build: "${githash}"}
resources: {cpus: 0.05, memory: 64MiB}
stages:
  devel: {}
  prod:
    instances: 2
    env: {LOG_LEVEL: info}
