// Package compose translates Compose files, and those of mesos-compose, to jobs: one for each service.
//
// It reads local files only, and no variable of the process's environment.
package compose
