// Package guarantees checks docs/users/guarantees.md by enumeration. It has only test code.
//
// A sequence holds a service of three instances in a phase of a deploy, and disturbs it up to three times. It then
// repairs the cluster, and releases the phase or deploys a healthy version. The real core runs against the model of
// Mesos, in fake time. Safety is checked after each step of core. Progress is checked whenever the service has come to
// rest, long before a deadline could end a stall.
//
// Each kind of service is played in each phase, on a full and on a roomy cluster. Further settings add variations: of
// the spec, of the behavior of tasks, and of earlier damage. They form a covering array, so each variation meets each
// other one, each phase and each kind. A tier plays a sample of the sequences, and all those in testdata.
//
// The checks begin at checkStep (safety) and stall (progress). They use only what users see: endpoints, upstreams,
// processes, and states in the API. Change them only together with that page or docs/reference/service-rules.md, exempt
// no phase or strategy, and never copy from core: a shared mistake would go unnoticed.
//
// A sequence is named PHASE/SERVICE[:VARIATION...]/CLUSTER/DISTURBANCES. A disturbance after a comma waits until the
// service is at rest, and one after a plus sign interrupts the handling of the previous one. This prints a trace:
//
//	go test ./scheduler/sim/guarantees -v -run Replay -guarantees.replay rolling/ordinary/full/drain-old+cancel
//
// TestDrills follows each rule of deadlines, steps and rollbacks to the minute, for the kinds of service that it concerns.
//
// TestRuns holds a run in each of its states, and applies every pair of disturbances. Its checks are in
// runchecks_test.go, and its subtests are named STATE/EXECUTOR/DISTURBANCES.
//
// Lost messages, faults of the journal and failovers of the Mesos master are left to package sim.
package guarantees
