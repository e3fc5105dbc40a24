package e2e

import (
	"strings"
)

// ShopDrain is the part of Shop that tests replace.
const ShopDrain = "drain: 8s"

// Shop is the job file of a program that serves HTTP behind a load balancer. It is stopped only after the
// load balancer has had time to react: a change can wait for one reload and need another.
const Shop = `
job: JOB
kind: service
instances: 4
app: shop
env: {VERSION: v1}
resources: {cpus: 0.05, memory: 48MiB, disk: 32MiB}
ports: [http]
health:
  http: {port: http, path: /healthz, fail_at_once: [500]}
  interval: 500ms
  startup: 60s
restart: {min: 200ms, max: 1s}
stop: {` + ShopDrain + `, grace: 5s}
update: {batch: 2, deadline: 60s, retries: 0}
`

// ShopVersion returns Shop with another version, which may be broken.
func ShopVersion(env string) string { return strings.Replace(Shop, "{VERSION: v1}", env, 1) }

// sleeper is the job file of a cheap service, so that tests can replace many instances many times.
const sleeper = `
job: JOB
kind: service
instances: 4
command: exec sleep 3600
env: {VERSION: v1}
resources: {cpus: 0.02, memory: 16MiB, disk: 16MiB}
ready: {after: 300ms}
restart: {min: 200ms, max: 1s}
stop: {grace: 1s}
update: UPDATE
`

// SleeperVersion returns sleeper with a version and an update strategy.
func SleeperVersion(version, update string) string {
	return strings.NewReplacer("v1", version, "UPDATE", update).Replace(sleeper)
}

const (
	OneByOne = "{batch: 1, deadline: 60s}"
	// FastUpdate is for tests that do not depend on the strategy.
	FastUpdate = "{batch: 100%, deadline: 60s}"
)

// SleeperJob is the job file of one instance that does nothing.
const SleeperJob = `
job: JOB
kind: service
command: sleep 1000
ready: {after: 100ms}
resources: {cpus: 0.05, memory: 32MiB}
`

// ExecJob writes how its main process runs.
const ExecJob = `
job: JOB
kind: service
command: '{ id; pwd; tr "\0" "\n" </proc/self/environ; } >as; echo $$ >pid; touch ready; exec sleep 1000'
env: {GREETING: hello there}
ports: [http]
health: {command: {command: test -e ready}}
resources: {cpus: 0.05, memory: 32MiB}
`

// Batch is the job file of runs that wait at a gate of the witness.
const Batch = `
job: JOB
kind: batch
app: work WITNESS $(PARAM_GATE)
parameters:
  gate: {description: where to wait}
resources: {cpus: 0.05, memory: 64MiB}
retries: 1
`

// MetricsService serves metrics, like any service that Prometheus finds.
const MetricsService = `
job: JOB
kind: service
instances: 2
command: echo 'hello 1' > metrics && exec /usr/bin/python3 -m http.server "$PORT"
env: {VERSION: v1}
resources: {cpus: 0.05, memory: 48MiB, disk: 32MiB}
ports: [http]
health:
  http: {port: http, path: /metrics}
  interval: 500ms
stop: {drain: 2s, grace: 1s}
`

// Service is the job file of a service that runs the tests' program.
const Service = `
job: JOB
kind: service
instances: 2
app: serve WITNESS
resources: {cpus: 0.05, memory: 64MiB, disk: 32MiB}
ports: [http]
health:
  http: {port: http, path: /healthz}
  interval: 300ms
  startup: 60s
restart: {min: 200ms, max: 1s}
stop: {grace: 5s}
`

// SmallBatch is the beginning of a job file, without a command.
const SmallBatch = "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 64MiB}\n"
