# yaml-language-server: $schema=../../docs/job-file.schema.json
# The workers of a pipeline: three jobs from one template, in two stages. `jobs` lists what
# differs in each job.
#
#   perigee render examples/worker-template/workers.yaml --stage prod --set githash=9f86d08
extends: templates/worker.yaml
stages:
  prod:
    resources: {memory: 1GiB}
jobs:
  - name: ingest
    variables: {topic: pings}
  - name: enrich
    setup: ["./${name}-${githash}.pex --fetch-geoip"]
    stages:
      prod: {instances: 12, resources: {cpus: 2}}
  - name: archive # serves no metrics, so it has no port and no health check
    ports: null
    health: null
    command: ./${name}-${githash}.pex --bucket archive-${stage}
    stages:
      prod: {instances: 1, spread: null} # a single instance needs no spreading
