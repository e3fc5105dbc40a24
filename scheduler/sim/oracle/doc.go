// Package oracle tests workflows against a naive model of docs/reference/workflow-rules.md. It has only test code.
//
// The model (model_*_test.go) imports nothing of Perigee. It keeps everything forever, and applies every rule until
// nothing changes. Change it only together with that page, and never copy from core: a shared mistake would go
// unnoticed.
//
// Each seed gives a scenario: random workflows, and a history of outcomes, requests, outages and failovers. Every
// action goes to the model and to a cluster, which is the real core behind the real HTTP handler. Then the launched
// tasks and the API's responses must match the model. A failure prints the history, and this repeats it:
//
//	go test ./scheduler/sim/oracle -run TestSeeds -oracle.first SEED -oracle.seeds 1 -oracle.every
//
// With -v, the test prints how many seeds reach each rule of the model.
//
// Even seeds have teardowns. Their setups create simulated resources, and resources_test.go checks without the model's
// rules that none is left behind unnoticed, and none is torn down while a task needs it. That catches mistakes in the
// rules themselves.
//
// It leaves out faults of Mesos, pools, retries, the timeouts of single tasks, warnings, secrets, size limits and the
// SQL history.
package oracle
