# yaml-language-server: $schema=../docs/job-file.schema.json
# A job that requests far more than it uses. After three runs, `perigee top --wasted` says what to write instead.
job: web/devel/oversized
kind: batch
command: seq 200000 | cksum; sleep 1
resources: {cpus: 0.5, memory: 256MiB}
