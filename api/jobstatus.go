package api

import (
	"cmp"
	"fmt"
	"strings"
)

// JobStatuses returns the values of Job.Status.
func JobStatuses() []string {
	return []string{"running", "deploying", "waiting", "failing", "paused", "removing", "idle", "succeeded", "failed",
		"cancelled", "missed"}
}

// DefaultProductionStages returns the default of the setting stages.production.
func DefaultProductionStages() []string { return []string{"prod", "production"} }

// DeployFailure describes the failed deploy whose spec the job has, or returns "" if there is none or the job has
// recovered. Deploying that spec again changes nothing, and must not let a retried build pass.
func (j Job) DeployFailure() string {
	d := j.LatestDeploy
	if d == nil || d.Number != j.Deploy || d.State != DeployFailed || j.Paused || j.Tasks.Ready >= j.Instances {
		return ""
	}
	return fmt.Sprintf("%s already has this spec, from deploy %d, which %s\n"+
		"%d of %d instances are ready: `perigee explain %[1]s` says why",
		j.Job, d.Number, strings.TrimSuffix("failed: "+d.Reason, ": "), j.Tasks.Ready, j.Instances)
}

// Condition returns the condition of a task in one word: Status if it has one, and otherwise State.
func (t Task) Condition() string { return cmp.Or(t.Status, t.State) }
