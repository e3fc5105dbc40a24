package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/perigee-sched/perigee/api"
)

const (
	holdsPath  = "/v1/holds"
	quotasPath = "/v1/quotas"
)

// HeldWork returns the kinds of work that are held in the whole cluster.
func (c *Client) HeldWork(ctx context.Context) ([]api.HeldWork, error) {
	p, err := get[api.Page[api.HeldWork]](ctx, c, holdsPath, nil)
	if err != nil {
		return nil, err
	}
	return p.Items, nil
}

// HoldWork holds new deploys, scheduled runs or bounces in the whole cluster.
func (c *Client) HoldWork(ctx context.Context, r api.HoldWorkRequest, o WriteOptions) (*api.Changed, error) {
	return c.changeCluster(ctx, http.MethodPost, holdsPath, r, o)
}

// ResumeWork ends a hold.
func (c *Client) ResumeWork(ctx context.Context, w api.Work, o WriteOptions) (*api.Changed, error) {
	return c.changeCluster(ctx, http.MethodDelete, holdsPath+"/"+url.PathEscape(string(w)), nil, o)
}

// Quotas returns the quota and usage of each team.
func (c *Client) Quotas(ctx context.Context) ([]api.Quota, error) {
	p, err := get[api.Page[api.Quota]](ctx, c, quotasPath, nil)
	if err != nil {
		return nil, err
	}
	return p.Items, nil
}

// Quota returns the quota and usage of a team.
func (c *Client) Quota(ctx context.Context, team string) (*api.Quota, error) {
	return get[api.Quota](ctx, c, quotasPath+"/"+url.PathEscape(team), nil)
}

// SetQuota replaces the quota of a team.
func (c *Client) SetQuota(ctx context.Context, team string, r api.QuotaRequest, o WriteOptions) (*api.Changed, error) {
	return c.changeCluster(ctx, http.MethodPut, quotasPath+"/"+url.PathEscape(team), r, o)
}

// UpdateQuota changes the parts of a team's quota that r has. An empty Allowance lifts its limits.
func (c *Client) UpdateQuota(
	ctx context.Context, team string, r api.QuotaRequest, o WriteOptions,
) (*api.Changed, error) {
	return c.changeCluster(ctx, http.MethodPatch, quotasPath+"/"+url.PathEscape(team), r, o)
}

// RemoveQuota removes the quota of a team.
func (c *Client) RemoveQuota(ctx context.Context, team string, o WriteOptions) (*api.Changed, error) {
	return c.changeCluster(ctx, http.MethodDelete, quotasPath+"/"+url.PathEscape(team), nil, o)
}

// Rebalance spreads services evenly again, or only reports which instances would move.
func (c *Client) Rebalance(ctx context.Context, r api.RebalanceRequest, o WriteOptions) (*api.Rebalanced, error) {
	body, err := encode(r)
	if err != nil {
		return nil, err
	}
	return writeAs[api.Rebalanced](ctx, c, request{method: http.MethodPost, path: "/v1/rebalance", body: body}, o)
}

func (c *Client) changeCluster(
	ctx context.Context, method, path string, body any, o WriteOptions,
) (*api.Changed, error) {
	b, err := encode(body)
	if err != nil {
		return nil, err
	}
	return writeAs[api.Changed](ctx, c, request{method: method, path: path, body: b}, o)
}
