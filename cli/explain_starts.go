package cli

import (
	"context"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// countFailedStarts counts the latest consecutive tasks that failed to start, by the name of their instance or run.
// tasks are those of an api.TaskSummary.
//
// A run's tasks that failed to start are not listed, but their replacement inherits their timeline. Reading it takes a
// request, so only the waiting runs that are shown are counted.
func countFailedStarts(ctx context.Context, c *client.Client, tasks, waiting []api.Task) map[string]int {
	counts := map[string]int{}
	for _, t := range tasks {
		switch {
		case t.Run != "" || t.EndedAt == nil:
		case t.State == "lost" && t.Failed():
			counts[targetName(&t)]++
		default:
			delete(counts, targetName(&t))
		}
	}
	for _, t := range waiting[:min(len(waiting), maxTasksExplained)] {
		if t.Run == "" {
			continue
		}
		full, err := c.Task(ctx, t.ID)
		if err != nil { // the task may have been replaced by now; still explain the others
			continue
		}
		for _, m := range full.Timeline {
			if m.State == "lost" {
				counts[targetName(&t)]++
			}
		}
	}
	return counts
}

func timesInARow(n int) string {
	if n < 2 {
		return ""
	}
	return fmt.Sprintf(" the last %d times", n)
}
