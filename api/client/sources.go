package client

import (
	"context"
	"net/http"

	"github.com/perigee-sched/perigee/api"
)

// CheckSources checks whether the images and artifacts of current deploys still exist.
func (c *Client) CheckSources(ctx context.Context, r api.SourceCheckRequest) (*api.SourceReport, error) {
	body, err := encode(r)
	if err != nil {
		return nil, err
	}
	return writeAs[api.SourceReport](ctx, c, request{
		method: http.MethodPost, path: "/v1/sources/check", body: body,
	}, WriteOptions{})
}

// Redeploy deploys a job's stored spec with the tags of its images resolved again. The job keeps its scale.
func (c *Client) Redeploy(
	ctx context.Context, job string, r api.RedeployRequest, o WriteOptions,
) (*api.WrittenDeploy, error) {
	return c.writeDeploy(ctx, job, "/redeploy", r, o)
}
