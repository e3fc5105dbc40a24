package client

import (
	"context"

	"github.com/perigee-sched/perigee/api"
)

// Dedications returns the dedications of agents, including those that follow from their attribute `dedicated`.
func (c *Client) Dedications(ctx context.Context) ([]api.Dedication, error) {
	p, err := get[api.Page[api.Dedication]](ctx, c, "/v1/dedications", nil)
	if err != nil {
		return nil, err
	}
	return p.Items, nil
}

// DedicateAgents sets agents aside for some jobs. Tasks that are already there keep running.
func (c *Client) DedicateAgents(
	ctx context.Context, r api.DedicateRequest, o WriteOptions,
) (*api.AgentsChanged, error) {
	return c.changeAgents(ctx, "dedicate", r, o)
}

// UndedicateAgents ends the dedications of hosts or attributes.
func (c *Client) UndedicateAgents(
	ctx context.Context, r api.UndedicateRequest, o WriteOptions,
) (*api.AgentsChanged, error) {
	return c.changeAgents(ctx, "undedicate", r, o)
}
