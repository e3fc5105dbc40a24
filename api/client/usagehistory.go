package client

import (
	"context"
	"net/url"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// UsageHistory returns the requested and used resources of a job over time. A zero to means now, and a zero from a day
// before to.
func (c *Client) UsageHistory(ctx context.Context, job string, from, to time.Time) (*api.UsageHistory, error) {
	return getJobResource[api.UsageHistory](ctx, c, job, "/usage", periodQuery(from, to))
}

// TotalsFilter selects the jobs and the period whose usage is added up. Empty fields match everything.
type TotalsFilter struct {
	// Job is a pattern such as web/prod/*. Team and Stage are names.
	Job, Team, Stage string
	// By is "job" or "team", the kind of each item. The default is "job".
	By string
	// A zero To means now, and a zero From 30 days before To.
	From, To time.Time
}

// UsageTotals returns the CPU-hours and GiB-hours that jobs or teams requested and used.
func (c *Client) UsageTotals(ctx context.Context, f TotalsFilter) (*api.UsageTotals, error) {
	q := periodQuery(f.From, f.To)
	for name, value := range map[string]string{"job": f.Job, "team": f.Team, "stage": f.Stage, "by": f.By} {
		setParam(q, name, value)
	}
	return get[api.UsageTotals](ctx, c, "/v1/usage/totals", q)
}

func periodQuery(from, to time.Time) url.Values {
	q := url.Values{}
	for name, t := range map[string]time.Time{"from": from, "to": to} {
		if !t.IsZero() {
			q.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	return q
}
