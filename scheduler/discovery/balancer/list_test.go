package balancer

import (
	"bytes"
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// runListLoop returns the inputs that core receives within a minute, and the log.
func runListLoop(t *testing.T, h handler) (got []core.Input, log string) {
	var text bytes.Buffer
	r := New(Options{URL: "http://lb/baragon/v2/request?authkey=secret", Transport: h,
		Log: slog.New(slog.NewTextHandler(&text, nil)),
		Deliver: func(_ context.Context, events ...core.Input) error {
			got = append(got, events...)
			return nil
		}})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute+time.Second)
	defer cancel()
	require.NoError(t, r.Run(ctx))
	return got, text.String()
}

// The response is in the format of Baragon's GET /state.
func TestList(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		got, log := runListLoop(t, func(w http.ResponseWriter, r *http.Request) {
			require.Equal(t, "GET /baragon/v2/state?authkey=secret", r.Method+" "+r.URL.RequestURI())
			_, _ = w.Write([]byte(`[
				{"service": {"serviceId": "shop", "owners": [], "serviceBasePath": "/shop", "loadBalancerGroups": ["main"], "options": null}, "upstreams": [
					{"upstream": "a1:31000", "requestId": "t1", "rackId": "r1", "group": "default", "resolvedUpstream": null},
					{"upstream": "a2:31000", "requestId": "Shop-1-2-LB_UPDATE", "rackId": null, "group": "canary"}]},
				{"service": {"serviceId": "idle"}, "upstreams": []}]`))
		})
		list := core.UpstreamsListed{
			"shop": {{Address: "a1:31000", Group: "default", Task: "t1"},
				{Address: "a2:31000", Group: "canary", Task: "Shop-1-2-LB_UPDATE"}},
		}
		require.Equal(t, []core.Input{
			core.ListingUpstreams{}, list, core.ListingUpstreams{}, list, core.ListingUpstreams{}, list,
		}, got)
		require.Empty(t, log)
	})
}

// Without a complete list, core must not conclude that instances are missing. The log says so once.
func TestList_Unreadable(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ response, want string }{
		"no such call":      {"404", "GET /baragon/v2/state: 404 Not Found"},
		"not allowed":       {"405", "GET /baragon/v2/state: 405 Method Not Allowed"},
		"a web page":        {"<html>", "the response is not a list of services"},
		"another object":    {`{"state": []}`, "the response is not a list of services"},
		"a list of others":  {`[{"name": "shop"}]`, "the response has a service without serviceId"},
		"cut off":           {`[{"service": {"serviceId": "shop"}, "upstreams": []}`, "read its list of services: "},
		"cut off in a name": {`[{"service": {"serviceId": "sh`, "read its list of services: "},
		"silence":           {"", "no response within 10s"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				got, log := runListLoop(t, func(w http.ResponseWriter, r *http.Request) {
					switch c.response {
					case "":
						<-r.Context().Done()
					case "404":
						w.WriteHeader(http.StatusNotFound)
					case "405":
						w.WriteHeader(http.StatusMethodNotAllowed)
					default:
						_, _ = w.Write([]byte(c.response))
					}
				})
				require.NotEmpty(t, got)
				for _, e := range got {
					require.Equal(t, core.ListingUpstreams{}, e)
				}
				require.Equal(t, 1, strings.Count(log, "\n"), log)
				require.Contains(t, log, c.want)
				require.NotContains(t, log, "secret")
			})
		})
	}
}

// A scheduler that does not lead sends no requests.
func TestList_OnlyTheLeaderReads(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var running sync.WaitGroup
		r := New(Options{URL: "http://lb/request", Leads: func() bool { return false },
			Deliver:   func(context.Context, ...core.Input) error { return nil },
			Transport: handler(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("%s %s", r.Method, r.URL) })})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		running.Go(func() { _ = r.Run(ctx) })
		running.Wait()
	})
}
