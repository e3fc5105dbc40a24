package client

import (
	"context"
	"net/http"
	"strconv"

	"github.com/perigee-sched/perigee/api"
)

// RestartInstanceUnchecked is RestartInstance, but the task stops even if a system that its replacement needs is down.
func (c *Client) RestartInstanceUnchecked(
	ctx context.Context, job string, instance int, reason string, o WriteOptions,
) (*api.Written, error) {
	return c.restartInstance(ctx, job, instance, api.ProceedRequest{Reason: reason, Unchecked: true}, o)
}

func (c *Client) restartInstance(
	ctx context.Context, job string, instance int, r api.ProceedRequest, o WriteOptions,
) (*api.Written, error) {
	return c.writeJob(ctx, jobWrite{method: http.MethodPost, job: job,
		rest: "/instances/" + strconv.Itoa(instance) + "/restart", body: r}, o)
}

// ResumeDeployUnchecked is ResumeDeploy, but from now on the deploy stops tasks even if a system that their
// replacements need is down. The deploy need not be paused, and may be rolling back.
func (c *Client) ResumeDeployUnchecked(
	ctx context.Context, job string, number uint32, reason string, o WriteOptions,
) (*api.WrittenDeploy, error) {
	return c.controlDeploy(ctx, job, number, "resume", api.ProceedRequest{Reason: reason, Unchecked: true}, o)
}
