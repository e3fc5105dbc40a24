// Package usage measures the CPU, memory and disk usage of tasks, and accounts for it by job.
//
// The Meter keeps the measurements of the last hour in memory. The leader queries each agent with running tasks at a
// fixed interval, evenly spread over time, so the cost depends on the number of agents and not on the number of
// viewers. A new leader's Meter starts without measurements.
//
// The Recorder turns the records of tasks and these measurements into sums for each job and minute. Package rollup
// stores them. See DESIGN.md.
package usage
