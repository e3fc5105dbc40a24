# yaml-language-server: $schema=../../../docs/job-file.schema.json
extends: ../templates/worker.yaml
name: worker-sessions
