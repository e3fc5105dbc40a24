# yaml-language-server: $schema=../../../docs/job-file.schema.json
# A consumer of one queue. A shell loop stands in for the program; examples/worker-template fetches a real build.
extends: base.yaml
command: while echo "build $GITHASH reads $BATCH messages from $QUEUE"; do sleep 10; done
env: {QUEUE: "${name}", BATCH: "100"}
ready: {after: 500ms}
