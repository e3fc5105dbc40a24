package api

import (
	"fmt"
	"slices"
	"strings"
)

// JobStatuses returns the values of Job.Status.
func JobStatuses() []string {
	return []string{"running", "deploying", "waiting", "failing", "paused", "removing", "idle", "succeeded", "failed",
		"cancelled", "missed"}
}

// Status returns DetailedState, or its closest equivalent if the scheduler is too old to send it.
func (j Job) Status() string {
	switch {
	case j.DetailedState != "":
		return j.DetailedState
	case j.State == "idle" && j.LastResult != nil:
		return j.LastResult.State
	}
	return j.State
}

// DefaultProductionStages returns the default of the setting stages.production.
func DefaultProductionStages() []string { return []string{"prod", "production"} }

// IsProduction returns Production, or assumes the default stages if the scheduler is too old to send it.
func (j Job) IsProduction() bool {
	return j.Production || j.DetailedState == "" && slices.Contains(DefaultProductionStages(), JobKey(j.Job).Stage())
}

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

// Status returns the condition of a task in one word.
func (t Task) Status() string {
	if t.DetailedState != "" {
		return t.DetailedState
	}
	return t.State
}
