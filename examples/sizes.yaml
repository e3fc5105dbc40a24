# yaml-language-server: $schema=../docs/job-file.schema.json
# A batch job whose runs differ in size:
#   perigee run ml/devel/train --param model=ranking --cpus 0.5 --memory 256MiB --logs
#   perigee run ml/devel/train --each sizes.csv --wait
job: ml/devel/train
kind: batch
parameters:
  model: {description: the model to train}
command: echo "training $PARAM_MODEL with $PERIGEE_CPUS CPUs and $PERIGEE_MEMORY_MIB MiB"
resources: {cpus: 0.1, memory: 32MiB, max: {cpus: 1, memory: 1GiB}}
