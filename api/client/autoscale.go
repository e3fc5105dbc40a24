package client

import (
	"context"
	"net/http"

	"github.com/perigee-sched/perigee/api"
)

// AutoscaleEvaluation returns the latest evaluation of an autoscaled service.
func (c *Client) AutoscaleEvaluation(ctx context.Context, job string) (*api.AutoscaleEvaluation, error) {
	return getJobResource[api.AutoscaleEvaluation](ctx, c, job, "/autoscale", nil)
}

// ResumeAutoscaling ends a manual scale of an autoscaled service early.
func (c *Client) ResumeAutoscaling(ctx context.Context, job string, o WriteOptions) (*api.Written, error) {
	return c.writeJob(ctx, jobWrite{method: http.MethodPost, job: job, rest: "/autoscale"}, o)
}
