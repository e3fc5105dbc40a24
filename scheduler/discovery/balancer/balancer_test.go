package balancer

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// handler is a load balancer API without a network, so that tests can simulate time.
type handler func(w http.ResponseWriter, r *http.Request)

func (h handler) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body == nil {
		r.Body = http.NoBody
	}
	done := make(chan *http.Response, 1)
	go func() {
		w := httptest.NewRecorder()
		h(w, r)
		done <- w.Result()
	}()
	select {
	case resp := <-done:
		return resp, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

// states responds with one state after the other, and then repeats the last one. It records the calls.
func states(calls *[]string, all ...string) handler {
	return func(w http.ResponseWriter, r *http.Request) {
		*calls = append(*calls, r.Method+" "+r.URL.RequestURI())
		output := all[min(len(*calls), len(all))-1]
		var status int
		if _, err := fmt.Sscanf(output, "%d", &status); err == nil {
			http.Error(w, output[4:], status)
			return
		}
		state, message, _ := strings.Cut(output, " ")
		fmt.Fprintf(w,
			`{"loadBalancerRequestId": "abcd-1", "loadBalancerState": %q, "message": %q, "agentResponses": {}}`,
			state, message)
	}
}

var change = core.ChangeUpstreams{
	Job: "web/prod/shop", Request: "abcd-1",
	Service: core.BalancedService{Balancer: api.Balancer{Service: "shop", Groups: []string{"main"}, Path: "/shop",
		Timeout: api.Duration(time.Minute),
		Options: map[string]any{"extra": []any{"rewrite"}}}},
	Add:    []*record.Upstream{{Address: "a1:31000", Task: "t1", Rack: "r1"}},
	Remove: []*record.Upstream{{Address: "a2:31000", Task: "t2"}},
}

// withoutLists wraps h as a load balancer that cannot list its instances.
func withoutLists(h handler) handler {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/state" {
			http.NotFound(w, r)
			return
		}
		h(w, r)
	}
}

// outcomes receives the outcomes of requests.
func outcomes(responses chan<- core.UpstreamsChanged) func(context.Context, ...core.Input) error {
	return func(_ context.Context, events ...core.Input) error {
		if changed, ok := events[0].(core.UpstreamsChanged); ok {
			responses <- changed
		}
		return nil
	}
}

// sendRequest sends a request, and returns its outcome and duration.
func sendRequest(t *testing.T, h handler, c core.ChangeUpstreams) (core.UpstreamsChanged, time.Duration) {
	responses := make(chan core.UpstreamsChanged, 1)
	r := New(Options{URL: "http://lb/request?authkey=secret", Log: slog.New(slog.DiscardHandler),
		Transport: withoutLists(h), Deliver: outcomes(responses)})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = r.Run(ctx) })
	defer running.Wait()
	defer cancel()
	start := time.Now()
	r.Change([]core.ChangeUpstreams{c})
	return <-responses, time.Since(start)
}

func TestRequestIsPolledUntilItIsConfirmed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var calls []string
		got, _ := sendRequest(t, states(&calls, "WAITING queued", "WAITING", "SUCCESS applied"), change)
		require.Equal(t, core.UpstreamsChanged{
			Job: "web/prod/shop", Request: "abcd-1", Done: true, Message: "SUCCESS: applied",
		}, got)
		require.Equal(t, []string{
			"POST /request?authkey=secret", "GET /request/abcd-1?authkey=secret", "GET /request/abcd-1?authkey=secret",
		}, calls)
	})
}

// This is the format that Baragon reads. A repeated request must be identical, byte for byte.
func TestBody(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*core.ChangeUpstreams)
		want   string
	}{
		"add and remove": {func(*core.ChangeUpstreams) {}, `"action": "UPDATE", "replaceUpstreams": [],
			"addUpstreams": [{"upstream": "a1:31000", "requestId": "t1", "rackId": "r1"}], "removeUpstreams": [{"upstream": "a2:31000", "requestId": "t2"}]`},
		"add again": {func(c *core.ChangeUpstreams) { c.Keep, c.Remove = c.Remove, nil },
			`"action": "UPDATE", "replaceUpstreams": [], "removeUpstreams": [],
			"addUpstreams": [{"upstream": "a1:31000", "requestId": "t1", "rackId": "r1"}, {"upstream": "a2:31000", "requestId": "t2"}]`},
		"delete": {func(c *core.ChangeUpstreams) { c.Delete, c.Add = true, nil },
			`"action": "DELETE", "addUpstreams": [], "replaceUpstreams": [],
			"removeUpstreams": [{"upstream": "a2:31000", "requestId": "t2"}]`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			requested := change
			c.change(&requested)
			body, err := encodeRequest(requested)
			require.NoError(t, err)
			require.JSONEq(t,
				`{"loadBalancerRequestId": "abcd-1", "noDuplicateUpstreams": true, "noValidate": false, "noReload": false, "upstreamUpdateOnly": false,
				"loadBalancerService": {"serviceId": "shop", "owners": [], "serviceBasePath": "/shop", "additionalPaths": [], "loadBalancerGroups": ["main"],
					"options": {"extra": ["rewrite"]}, "domains": []}, `+c.want+`}`, string(body))
			second, err := encodeRequest(requested)
			require.NoError(t, err)
			require.Equal(t, body, second)
		})
	}
}

// Singularity sends these settings to Baragon, too. Without them, an update would reset them.
func TestBody_KeepsWhatSingularitySent(t *testing.T) {
	t.Parallel()
	requested := change
	requested.Service.Owners = []string{"ann@example.com"}
	requested.Service.Paths = []string{"/basket", "/checkout"}
	requested.Service.Template = "websockets"
	requested.Add = []*record.Upstream{{Address: "a1:31000", Task: "t1", Group: "canary"}}
	requested.Remove = []*record.Upstream{{Address: "a1:31000", Task: "t1"}}
	body, err := encodeRequest(requested)
	require.NoError(t, err)
	require.JSONEq(t,
		`{"loadBalancerRequestId": "abcd-1", "noDuplicateUpstreams": true, "noValidate": false, "noReload": false, "upstreamUpdateOnly": false,
		"action": "UPDATE", "addUpstreams": [{"upstream": "a1:31000", "requestId": "t1", "group": "canary"}],
		"removeUpstreams": [{"upstream": "a1:31000", "requestId": "t1"}], "replaceUpstreams": [],
		"loadBalancerService": {"serviceId": "shop", "owners": ["ann@example.com"], "serviceBasePath": "/shop", "additionalPaths": ["/basket", "/checkout"],
			"loadBalancerGroups": ["main"], "options": {"extra": ["rewrite"]}, "templateName": "websockets", "domains": []}}`, string(body))
}

// Baragon accepts a rack only without spaces, "|" and "/", since it becomes part of a znode's name.
func TestRackID(t *testing.T) {
	t.Parallel()
	for rack, want := range map[string]string{
		"": "", "r1": "r1", "dc1/r3": "dc1-r3", "row 4|left\t": "row-4-left-", "row\u00a04": "row-4",
		"halle-süd":             "halle-süd",
		strings.Repeat("ü", 60): strings.Repeat("ü", 50), "x" + strings.Repeat("ü", 60): "x" + strings.Repeat("ü", 49),
	} {
		require.Equal(t, want, rackID(rack), "%q", rack)
	}
}

// A rejected request changed nothing. A lost one is resent.
func TestFailures(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		states []string
		done   bool
		output string
		calls  string
	}{
		"refused":    {[]string{"400 no such group"}, false, "FAILED: 400 no such group", "POST"},
		"failed":     {[]string{"WAITING", "FAILED bad template"}, false, "FAILED: bad template", "POST GET"},
		"taken back": {[]string{"WAITING", "CANCELED"}, false, "CANCELED", "POST GET"},
		"nothing to do": {[]string{"INVALID_REQUEST_NOOP no changes"}, false,
			"INVALID_REQUEST_NOOP: no changes", "POST"},
		"lost on the way":   {[]string{"504 gateway", "SUCCESS"}, true, "SUCCESS", "POST POST"},
		"away for a moment": {[]string{"WAITING", "500 restarting", "SUCCESS"}, true, "SUCCESS", "POST GET GET"},
		"forgot it": {[]string{"WAITING", "404 unknown", "WAITING", "SUCCESS"}, true, "SUCCESS",
			"POST GET POST GET"},
		"repeated removal": {
			[]string{"504 gateway", "FAILED Request abcd-1 is already enqueued with different parameters", "SUCCESS"},
			true, "SUCCESS", "POST POST GET",
		},
		"another kind of API": {[]string{"UNKNOWN", "SUCCESS"}, true, "SUCCESS", "POST POST"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var calls []string
				got, _ := sendRequest(t, states(&calls, c.states...), change)
				require.Equal(t, c.done, got.Done)
				require.Equal(t, c.output, got.Message)
				for i := range calls {
					calls[i], _, _ = strings.Cut(calls[i], " ")
				}
				require.Equal(t, c.calls, strings.Join(calls, " "))
			})
		})
	}
}

// A request that is not confirmed in time is canceled. If the cancellation is too late, the request
// counts.
func TestTimeout(t *testing.T) {
	t.Parallel()
	for state, want := range map[string]core.UpstreamsChanged{
		"CANCELED": {Message: "cancelled, since it took longer than 1m: WAITING: queued"},
		"SUCCESS":  {Done: true, Message: "SUCCESS"},
	} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var cancelled atomic.Bool
				got, took := sendRequest(t, func(w http.ResponseWriter, r *http.Request) {
					switch {
					case r.Method == http.MethodDelete:
						cancelled.Store(true)
						fmt.Fprint(w, `{"loadBalancerState": "CANCELING"}`)
					case cancelled.Load():
						fmt.Fprintf(w, `{"loadBalancerState": %q}`, state)
					default:
						fmt.Fprint(w, `{"loadBalancerState": "WAITING", "message": "queued"}`)
					}
				}, change)
				want.Job, want.Request = change.Job, change.Request
				require.Equal(t, want, got)
				require.GreaterOrEqual(t, took, time.Minute)
				require.Less(t, took, time.Minute+5*time.Second)
			})
		})
	}
}

// A load balancer that never responds does not block other jobs, and the error is reported for the job.
func TestNoResponse(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		got, took := sendRequest(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, change)
		require.False(t, got.Done)
		require.Equal(t, "cancelled, since it took longer than 1m: UNKNOWN: no response within 2s", got.Message)
		require.Less(t, took, time.Minute+cancelTimeout+5*time.Second)
	})
}

// A job's new request replaces one that an earlier leader sent.
func TestRepeatedByTheNextLeadership(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var bodies []string
		var mu sync.Mutex
		responses := make(chan core.UpstreamsChanged, 10)
		r := New(Options{URL: "http://lb/request", Deliver: outcomes(responses), Log: slog.New(slog.DiscardHandler),
			Transport: withoutLists(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				mu.Lock()
				defer mu.Unlock()
				if len(body) > 0 {
					bodies = append(bodies, string(body))
				}
				if len(bodies) == 2 {
					fmt.Fprint(w, `{"loadBalancerState": "SUCCESS"}`)
					return
				}
				fmt.Fprint(w, `{"loadBalancerState": "WAITING"}`)
			})})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = r.Run(ctx) })
		r.Change([]core.ChangeUpstreams{change})
		synctest.Wait()
		r.Change([]core.ChangeUpstreams{change})
		<-responses
		time.Sleep(time.Minute)
		cancel()
		running.Wait()
		require.Empty(t, responses, "one answer")
		require.Len(t, bodies, 2)
		require.Equal(t, bodies[0], bodies[1])
		require.True(t, json.Valid([]byte(bodies[0])) && bytes.Contains([]byte(bodies[0]), []byte("abcd-1")))
	})
}
