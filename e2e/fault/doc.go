// Package fault has end-to-end tests with faults: a ZooKeeper ensemble of three, three schedulers, a
// Mesos cluster and tasks, all real processes, are killed, paused, disconnected and restarted while
// users write, crons fire and consumers follow events.
//
// The tests check the results from outside. Each task appends a line to a file. The tests record every
// response to a user and every event, the calls that the master received from schedulers, and the
// journal's entries in ZooKeeper. An audit compares all of them: nothing was lost or duplicated, nothing
// was reported before it was durable, and no deposed scheduler reported or wrote anything.
//
// The Mesos cluster is devcluster, or real Mesos under `make test-mesos`: see e2e/README.md.
package fault
