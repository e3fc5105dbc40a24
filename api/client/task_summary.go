package client

import (
	"context"

	"github.com/perigee-sched/perigee/api"
)

// TaskSummary returns the tasks that show a job's condition, and counts the others.
func (c *Client) TaskSummary(ctx context.Context, job string) (*api.TaskSummary, error) {
	return getJobResource[api.TaskSummary](ctx, c, job, "/task-summary", nil)
}
