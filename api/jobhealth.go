package api

import "strings"

// JobHealth is the condition of a job in one word. A job with problems has the level of their impact, and any other
// job has its status.
type JobHealth string

// The conditions of a job, the most severe first.
const (
	HealthDown          JobHealth = "down"           // no instance of a service is ready
	HealthDegraded      JobHealth = "degraded"       // a service lacks instances, or they are unstable
	HealthFailedChange  JobHealth = "failed_change"  // a deploy has failed, without an outage
	HealthFailedRun     JobHealth = "failed_run"     // runs have failed, or are missing
	HealthAtRisk        JobHealth = "at_risk"        // the job has any other problem
	HealthDeployWaiting JobHealth = "deploy_waiting" // a deploy is paused, or waits for a person in another way
	HealthDeploying     JobHealth = "deploying"      // a deploy is in progress
	HealthWaiting       JobHealth = "waiting"        // tasks wait for placement, or are not ready yet
	HealthRemoving      JobHealth = "removing"       // its tasks are being stopped, and then it is gone
	HealthPaused        JobHealth = "paused"         // somebody paused it
	HealthCancelled     JobHealth = "cancelled"      // idle, and its last run was cancelled
	HealthIdle          JobHealth = "idle"           // nothing has to run now
	HealthSucceeded     JobHealth = "succeeded"      // idle, and its last run succeeded
	HealthRunning       JobHealth = "running"        // everything that should run does
)

// JobHealths returns the conditions of a job, the most severe first.
func JobHealths() []JobHealth {
	return []JobHealth{HealthDown, HealthDegraded, HealthFailedChange, HealthFailedRun, HealthAtRisk,
		HealthDeployWaiting, HealthDeploying, HealthWaiting, HealthRemoving, HealthPaused, HealthCancelled, HealthIdle,
		HealthSucceeded, HealthRunning}
}

// Severity decides the color in which a condition is shown.
type Severity string

// The severities.
const (
	SeverityGood       Severity = "good"        // all is well
	SeverityWarning    Severity = "warning"     // somebody should look
	SeverityBad        Severity = "bad"         // something has failed
	SeverityNeutral    Severity = "neutral"     // nothing happens, as intended
	SeverityInProgress Severity = "in_progress" // a change is under way
)

// Label returns the condition as people read it, such as "failed run".
func (h JobHealth) Label() string { return strings.ReplaceAll(string(h), "_", " ") }

// Severity returns how severe the condition is.
func (h JobHealth) Severity() Severity {
	switch h {
	case HealthDown, HealthFailedRun, "failing", "failed", "missed":
		return SeverityBad
	case HealthDegraded, HealthFailedChange, HealthAtRisk, HealthDeployWaiting:
		return SeverityWarning
	case HealthDeploying, HealthWaiting, HealthRemoving:
		return SeverityInProgress
	case HealthRunning, HealthSucceeded:
		return SeverityGood
	default:
		return SeverityNeutral
	}
}

// Health returns the condition of a job whose problems have this level.
func (l ImpactLevel) Health() JobHealth { return JobHealth(l) }

// Health returns the word for the impact, which is also the Health of its job.
func (i Impact) Health() JobHealth { return i.Level.Health() }
