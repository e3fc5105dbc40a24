package api

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// WorkflowContext tells a task about the workflow run that it belongs to.
type WorkflowContext struct {
	Job      string `json:"job"`                 // the workflow, as team/stage/name
	Run      string `json:"run"`                 // ID of the workflow's run
	FirstRun string `json:"first_run,omitempty"` // for a rerun, the run at the start of its chain
	// Outcome is the run's outcome so far. It and FailedTasks are set only for handlers and teardowns.
	Outcome     string   `json:"outcome,omitempty"`
	FailedTasks []string `json:"failed_tasks,omitempty"`
}

// variables returns the environment variables with the context. c may be nil.
func (c *WorkflowContext) variables() map[string]string {
	if c == nil {
		return nil
	}
	// Resources are named after the run, and a rerun has to find them again.
	run := cmp.Or(c.FirstRun, c.Run)
	env := map[string]string{"PERIGEE_WORKFLOW": c.Job, "PERIGEE_WORKFLOW_RUN": run,
		"PERIGEE_WORKFLOW_UID": runUID(c.Job, run)}
	if c.FirstRun != "" {
		env["PERIGEE_WORKFLOW_RERUN"] = c.Run
	}
	if c.Outcome != "" {
		env["PERIGEE_WORKFLOW_OUTCOME"] = c.Outcome
		env["PERIGEE_FAILED_TASKS"] = strings.Join(c.FailedTasks, " ")
	}
	return env
}

// uidDigestBytes is how much of the digest of a workflow's name is in the UIDs of its runs.
const uidDigestBytes = 5

// runUID returns a name for the resources of a run. Its ID alone is not enough: the scheduled runs of two workflows
// with the same schedule have the same IDs. Most systems accept lower-case letters, digits and hyphens in names.
func runUID(job, run string) string {
	digest := sha256.Sum256([]byte(job))
	return strings.ToLower(run) + "-" + hex.EncodeToString(digest[:uidDigestBytes])
}
