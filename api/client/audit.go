package client

import (
	"context"

	"github.com/perigee-sched/perigee/api"
)

// Audit returns one page of the audit log, newest first. It applies those fields of the filter that
// concern events, except Types.
func (c *Client) Audit(ctx context.Context, f api.HistoryFilter) (*api.HistoryPage[api.AuditEntry], error) {
	q := historyQuery(f)
	setParam(q, "actor", f.Actor)
	setParam(q, "actor_part", f.ActorPart)
	setParam(q, "token", f.Token)
	setParam(q, "operation", f.Operation)
	setParam(q, "object", f.Object)
	setParam(q, "secret", f.Secret)
	return get[api.HistoryPage[api.AuditEntry]](ctx, c, "/v1/audit", q)
}

// Refusals returns requests that the scheduler recently rejected because of their sender, newest first.
func (c *Client) Refusals(ctx context.Context) ([]api.RefusedRequest, error) {
	page, err := get[api.Page[api.RefusedRequest]](ctx, c, "/v1/audit/refusals", nil)
	if err != nil {
		return nil, err
	}
	return page.Items, nil
}
