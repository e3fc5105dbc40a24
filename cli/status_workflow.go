package cli

import (
	"context"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// heldTask is a task of an active workflow run that has started, but waits for something, such as a secret.
type heldTask struct {
	Run    string `json:"run"`
	Task   string `json:"task"`
	Reason string `json:"reason"`
}

// heldTasks returns the held tasks of a workflow's runs. It leaves out a run that cannot be read, since the status is
// useful without it.
func heldTasks(ctx context.Context, c *client.Client, runs []api.Run) (held []heldTask) {
	for _, r := range runs {
		if r.State != "active" {
			continue
		}
		w, err := c.WorkflowRun(ctx, r.Job, r.ID)
		if err != nil {
			continue
		}
		for _, t := range w.Tasks {
			if t.State == "running" && t.StartedAt == nil && t.Reason != "" {
				held = append(held, heldTask{Run: r.ID, Task: t.Name, Reason: t.Reason})
			}
		}
	}
	return held
}

func printHeldTasks(o *output, held []heldTask) {
	for _, t := range held {
		o.printf("%s of run %s: %s\n", t.Task, t.Run, t.Reason)
	}
}
