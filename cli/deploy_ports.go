package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/api/client"
)

// portLookupTimeout limits how long a warning may delay the end of a successful deploy.
const portLookupTimeout = 5 * time.Second

// warnOfUnreachablePorts warns if an instance of a deploy is ready, although traffic cannot reach one of its ports.
// The instances run the same program, so one page of them suffices.
func warnOfUnreachablePorts(ctx context.Context, o *output, c *client.Client, job string, deploy uint32) {
	ctx, cancel := context.WithTimeout(ctx, portLookupTimeout)
	defer cancel()
	tasks, err := c.Tasks(ctx, client.TaskFilter{Job: job, State: "running"})
	if err != nil {
		return // the deploy has succeeded, and explain has the warning too
	}
	for _, t := range tasks.Items {
		if problem := portProblem(&t); problem != "" && t.Deploy == deploy {
			o.warn(fmt.Sprintf("%s is running, but %s", job, problem))
			return
		}
	}
}
