package cli

import (
	"context"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// countFailedStarts counts the last tasks in a row that could not start, by the name of their instance or run. tasks are
// all tasks of a job, oldest first.
//
// Such tasks of a run are not listed, but the next one has their timeline. That takes a request, so only the waiting
// runs that are shown are counted.
func countFailedStarts(ctx context.Context, c *client.Client, tasks, waiting []api.Task) map[string]int {
	counts := map[string]int{}
	for _, t := range tasks {
		switch {
		case t.Run != "" || t.EndedAt == nil:
		case t.State == "lost" && t.Failed():
			counts[nameOf(&t)]++
		default:
			delete(counts, nameOf(&t))
		}
	}
	for _, t := range waiting[:min(len(waiting), tasksExplained)] {
		if t.Run == "" {
			continue
		}
		full, err := c.Task(ctx, t.ID)
		if err != nil { // it may have been replaced by now, which is no reason to explain nothing
			continue
		}
		for _, m := range full.Timeline {
			if m.State == "lost" {
				counts[nameOf(&t)]++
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
