package client

import (
	"context"
	"net/http"

	"github.com/perigee-sched/perigee/api"
)

// AcceptJournal makes the cluster continue from a journal that has lost entries; see api.OlderJournal.
func (c *Client) AcceptJournal(ctx context.Context) (*api.AcceptedJournal, error) {
	resp, err := c.send(ctx, request{method: http.MethodPost, path: "/v1/state/accept"})
	if err != nil {
		return nil, err
	}
	out := new(api.AcceptedJournal)
	return out, c.decode(resp, out)
}
