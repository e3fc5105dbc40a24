// Package short measures short runs on real Mesos, and compares them with a bare framework that stores nothing and
// isolates nothing. e2e/README.md has the commands, and explains the figures.
package short
