// Package e2e is the harness of the end-to-end tests, which are in its subdirectories, by subject: see README.md. They
// use real processes of perigee and perigee-executor, a real PEX, real container images, and a Mesos cluster. That is
// devcluster, or real Mesos under `make test-mesos`.
//
// A test begins with a World. Its tasks report what they did to a witness, an HTTP server in the test. So tests such as
// "runs once" count real effects instead of trusting the scheduler.
package e2e
