package api

import (
	"cmp"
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
	env := map[string]string{"PERIGEE_WORKFLOW": c.Job, "PERIGEE_WORKFLOW_RUN": cmp.Or(c.FirstRun, c.Run)}
	if c.FirstRun != "" {
		env["PERIGEE_WORKFLOW_RERUN"] = c.Run
	}
	if c.Outcome != "" {
		env["PERIGEE_WORKFLOW_OUTCOME"] = c.Outcome
		env["PERIGEE_FAILED_TASKS"] = strings.Join(c.FailedTasks, " ")
	}
	return env
}
