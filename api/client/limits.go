package client

import (
	"net/http"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/httpretry"
)

// responseTimeout exceeds the minute after which a scheduler itself gives up on a request.
const responseTimeout = 70 * time.Second

// do sends req, which was built from r, with time limits. It retries reads.
func (c *Client) do(req *http.Request, r request) (*http.Response, error) {
	limits := httpretry.Limits{Header: r.serverWait(), Body: responseTimeout, IsUrgent: r.feedsRouter()}
	if r.mayBeQuiet {
		limits.Body = 0
	}
	if r.method == http.MethodGet && !r.noRetry && c.timeout > 0 {
		return httpretry.Read(c.http, req, limits)
	}
	limits.Header += responseTimeout
	return httpretry.Once(c.http, req, limits)
}

// serverWait returns how long a request asks the scheduler to take: for a long poll, or to record a profile.
func (r request) serverWait() time.Duration {
	var wait api.Duration
	if wait.UnmarshalText([]byte(r.query.Get("wait"))) == nil {
		return max(0, wait.Std())
	}
	recording, _ := time.ParseDuration(r.query.Get("seconds") + "s") // 0 if absent
	return max(0, recording)
}

// feedsRouter reports whether a request opens a stream of endpoints, whose header comes with the first heartbeat.
func (r request) feedsRouter() bool { return strings.HasSuffix(r.path, endpointsWatchPath) }
