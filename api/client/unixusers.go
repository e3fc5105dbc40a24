package client

import (
	"context"
	"net/http"

	"github.com/perigee-sched/perigee/api"
)

const unixUsersPath = "/v1/unix-users"

// UnixUsers returns the Unix users of each team and stage that has jobs.
func (c *Client) UnixUsers(ctx context.Context) ([]api.StageUsers, error) {
	p, err := get[api.Page[api.StageUsers]](ctx, c, unixUsersPath, nil)
	if err != nil {
		return nil, err
	}
	return p.Items, nil
}

// SwitchUsers gives stages their own Unix users, and replaces the tasks of their services.
func (c *Client) SwitchUsers(ctx context.Context, r api.SwitchUsersRequest, o WriteOptions) (*api.Changed, error) {
	return c.changeCluster(ctx, http.MethodPost, unixUsersPath+"/switch", r, o)
}
