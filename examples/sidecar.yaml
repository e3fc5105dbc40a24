# yaml-language-server: $schema=../docs/job-file.schema.json
# A service with a sidecar, which starts before it, and a hook, which runs after it.
# `perigee task show web/devel/clock/0` lists its processes, and `perigee logs --process ticker web/devel/clock` shows what one writes.
job: web/devel/clock
kind: service
command: 'while sleep 5; do echo "the ticker says $(cat now)"; done'
resources: {cpus: 0.1, memory: 32MiB}
sidecars:
  - name: ticker
    command: 'while date +%T > next && mv next now; do echo tick; sleep 1; done'  # with mv, nobody reads an empty file
    resources: {cpus: 0.05, memory: 16MiB}
    health: {command: {command: test -s now}}
after:
  - {name: farewell, command: 'echo "the clock has stopped: $PERIGEE_MESSAGE"', timeout: 10s}
owners: [web-team]
