package client

import (
	"context"
	"encoding/json"
	"iter"
	"net/url"

	"github.com/perigee-sched/perigee/api"
)

// endpointsWatchPath ends the paths of the streams of endpoints.
const endpointsWatchPath = "/endpoints/watch"

// Endpoints returns the serving instances of a job.
func (c *Client) Endpoints(ctx context.Context, job string) (*api.Endpoints, error) {
	return getJobResource[api.Endpoints](ctx, c, job, "/endpoints", nil)
}

// FollowEndpoints yields all serving instances of a job, now and after each change. It reconnects after
// lost connections and failovers, and then yields the instances again. It ends with an error: ctx's, or a
// permanent *api.Problem, such as 404 after the job was removed.
func (c *Client) FollowEndpoints(ctx context.Context, job string) iter.Seq2[*api.Endpoints, error] {
	return follow(ctx, c, job, endpointsWatchPath, func(*api.Endpoints) bool { return false })
}

// ServiceChanges connects once to /v1/endpoints/watch, and yields its messages as JSON: first all services that match
// the patterns of jobs and the labels, and then their changes. It ends with an error.
func (c *Client) ServiceChanges(ctx context.Context, jobs, labels []string) iter.Seq2[json.RawMessage, error] {
	return func(yield func(json.RawMessage, error) bool) {
		query := url.Values{"job": jobs, "label": labels}
		s, err := c.openStream(ctx, request{path: "/v1" + endpointsWatchPath, query: query})
		if err != nil {
			yield(nil, err)
			return
		}
		defer s.close()
		for {
			m, err := s.next(ctx)
			if err != nil {
				yield(nil, err)
				return
			}
			if m.data != "" && !yield(json.RawMessage(m.data), nil) {
				return
			}
		}
	}
}
