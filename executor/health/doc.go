// Package health checks a task's health and readiness while it runs.
//
// Evaluator is a pure function of check results and their times. It decides when a task has become healthy and when it
// has failed. Checker runs the checks and reports the decisions. The caller stops failed tasks.
package health
