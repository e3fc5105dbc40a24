# yaml-language-server: $schema=../../docs/job-file.schema.json
# Runs one test of a commit. ci deploys this file and starts the runs.
variables: {source: {required: true}, sha256: {required: true}}
job: ci/devel/test
kind: batch
artifacts:
  - {uri: "${source}", sha256: "${sha256}", name: source.tar.gz}
parameters:
  test: {description: "path of the test in the repository"}
command: exec "$PARAM_TEST"
timeout: 10m
# The collector runs after each test, whatever its outcome. What it leaves in results/ is uploaded, which needs outputs.url.
after:
  - {name: collect, command: 'mkdir -p results; cp logs/stdout logs/stderr results/; echo "$PERIGEE_EXIT_STATUS" > results/exit-status', timeout: 1m}
outputs: ["results/**"]
resources: {cpus: 0.5, memory: 64MiB}
