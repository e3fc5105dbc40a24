# yaml-language-server: $schema=../../docs/job-file.schema.json
# Workers that follow the length of a queue, from 0 to 10. README.md says how to run them.
job: mail/devel/worker
kind: service
files:
  worker.py: {from: worker.py}
command: exec python3 worker.py
env: {BROKER: "http://127.0.0.1:7400"}
resources: {cpus: 0.1, memory: 64MiB}
stop: {grace: 30s} # time to finish the current item
autoscale:
  min: 0
  max: 10
  query: {promql: sum(queue_depth), per_instance: 20}
  scale_down_delay: 30s
