package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/perigee-sched/perigee/api"
)

// Profile is a Go runtime profile of one scheduler.
type Profile struct {
	Content []byte // for go tool pprof, or go tool trace
	Role    string // api.RoleLeader or api.RoleStandby, when the profile began
}

// Profile takes one of api.ProfileKinds from the scheduler at the client's address, even if it is a standby. It blocks
// while the profile records. seconds is 0 for the kind's default, and for snapshots.
func (c *Client) Profile(ctx context.Context, kind string, seconds int) (*Profile, error) {
	r := request{method: http.MethodGet, path: "/v1/profiles/" + url.PathEscape(kind), noRetry: true}
	if seconds != 0 {
		r.query = url.Values{"seconds": {strconv.Itoa(seconds)}}
	}
	resp, err := c.send(ctx, r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if typ := resp.Header.Get("Content-Type"); typ != "application/octet-stream" {
		return nil, fmt.Errorf("%s responded with %q instead of a profile: check that it is a scheduler", c.base, typ)
	}
	content, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, fmt.Errorf("read the %s profile of %s: %w", kind, c.base, err)
	}
	p := &Profile{Role: resp.Header.Get(api.HeaderRole)}
	c.rewrite(p)
	p.Content = content
	return p, nil
}
