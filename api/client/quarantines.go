package client

import (
	"context"
	"net/http"

	"github.com/perigee-sched/perigee/api"
)

const quarantinesPath = "/v1/quarantines"

// Quarantines returns the quarantined jobs, deploy groups and repositories that the caller may see.
func (c *Client) Quarantines(ctx context.Context) ([]api.Quarantine, error) {
	p, err := get[api.Page[api.Quarantine]](ctx, c, quarantinesPath, nil)
	if err != nil {
		return nil, err
	}
	return p.Items, nil
}

// ReleaseQuarantine ends a quarantine. If the cause persists, the scheduler begins a new one.
func (c *Client) ReleaseQuarantine(ctx context.Context, r api.ReleaseRequest, o WriteOptions) (*api.Changed, error) {
	return c.changeCluster(ctx, http.MethodPost, quarantinesPath+"/release", r, o)
}
