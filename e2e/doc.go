// Package e2e has end-to-end tests with real processes of perigee and perigee-executor, a real PEX, a real
// container image, and a Mesos cluster. That is devcluster, or real Mesos under `make test-mesos`: see README.md.
//
// Tasks report what they did to a witness, an HTTP server in the tests. So tests such as "runs once"
// count real effects instead of trusting the scheduler.
package e2e
