// Package scale measures schedulers with up to a million running tasks. Schedulers and ZooKeeper are real processes;
// Mesos is devcluster with simulated agents.
package scale
