package routing

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// balancer is a load balancer with Baragon's API: a request is applied atomically when its state is
// polled.
type balancer struct {
	testing.TB
	api, front *httptest.Server
	fallback   string // where requests go while there is no upstream

	mu        sync.Mutex
	requests  map[string]string // bodies by id
	applied   map[string]bool
	service   string // of the last request
	upstreams []string
	turn      int
	rejects   bool
	stalled   bool // requests are never applied
}

func startBalancer(t testing.TB) *balancer {
	b := &balancer{TB: t, fallback: testport.Closed(t), requests: map[string]string{}, applied: map[string]bool{}}
	b.api = httptest.NewServer(http.HandlerFunc(b.serveAPI))
	b.front = httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: b.route, Transport: &http.Transport{DisableKeepAlives: true},
	})
	t.Cleanup(b.api.Close)
	t.Cleanup(b.front.Close)
	return b
}

func (b *balancer) route(r *httputil.ProxyRequest) {
	b.mu.Lock()
	defer b.mu.Unlock()
	host := b.fallback
	if len(b.upstreams) > 0 {
		b.turn++
		host = b.upstreams[b.turn%len(b.upstreams)]
	}
	r.SetURL(&url.URL{Scheme: "http", Host: host})
}

func (b *balancer) serveAPI(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.URL.Query().Get("authkey") != "key" {
		http.Error(w, "wrong authkey", http.StatusForbidden)
		return
	}
	if r.URL.Path == "/state" {
		b.list(w)
		return
	}
	id, state := strings.TrimPrefix(r.URL.Path, "/request/"), "WAITING"
	switch r.Method {
	case http.MethodPost:
		body, err := io.ReadAll(r.Body)
		var requested struct {
			ID string `json:"loadBalancerRequestId"`
		}
		if err != nil || json.Unmarshal(body, &requested) != nil {
			http.Error(w, "not a request", http.StatusBadRequest)
			return
		}
		id = requested.ID
		if before, duplicate := b.requests[id]; duplicate && before != string(body) {
			http.Error(w, "already enqueued with different parameters", http.StatusConflict)
			return
		}
		b.requests[id] = string(body)
	case http.MethodGet:
		switch {
		case b.requests[id] == "":
			http.NotFound(w, r)
			return
		case b.rejects:
			state = "FAILED"
		case !b.stalled:
			b.apply(id)
			state = "SUCCESS"
		}
	}
	fmt.Fprintf(w, `{"loadBalancerRequestId": %q, "loadBalancerState": %q, "message": "template of group test"}`,
		id, state)
}

// list responds with the only service that tests have.
func (b *balancer) list(w http.ResponseWriter) {
	all, upstreams := []any{}, []any{}
	for _, u := range b.upstreams {
		upstreams = append(upstreams, map[string]string{"upstream": u, "group": "default"})
	}
	if b.service != "" {
		all = append(all, map[string]any{"service": map[string]string{"serviceId": b.service}, "upstreams": upstreams})
	}
	require.NoError(b, json.NewEncoder(w).Encode(all))
}

func (b *balancer) apply(id string) {
	if b.applied[id] {
		return
	}
	b.applied[id] = true
	type upstream struct{ Upstream string }
	var requested struct {
		LoadBalancerService           struct{ ServiceID string }
		AddUpstreams, RemoveUpstreams []upstream
		Action                        string
	}
	require.NoError(b, json.Unmarshal([]byte(b.requests[id]), &requested))
	b.service = requested.LoadBalancerService.ServiceID
	now := map[string]bool{}
	for _, u := range b.upstreams {
		now[u] = requested.Action != "DELETE"
	}
	maps.DeleteFunc(now, func(_ string, stays bool) bool { return !stays })
	for _, u := range requested.RemoveUpstreams {
		delete(now, u.Upstream)
	}
	for _, u := range requested.AddUpstreams {
		now[u.Upstream] = true
	}
	b.upstreams = slices.Sorted(maps.Keys(now))
}

func (b *balancer) set(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
}

// Perigee updates a load balancer with Baragon's API. Deploys wait for it and lose no request, even if
// the scheduler is killed. A deploy that the load balancer rejects is rolled back.
func TestBalancer(t *testing.T) {
	t.Parallel()
	require.NoError(t, e2e.Shared.Open())
	b := startBalancer(t)
	ctx, cancel := context.WithTimeout(context.Background(), e2e.TestTimeout)
	defer cancel()
	s := e2e.Shared.OwnScheduler(t, "balanced", "--balancer-url", b.api.URL+"/request?authkey=key")
	w := e2e.NewWorld(t, s.URL)
	job := w.JobName("shop")
	file := func(env string) string {
		text := strings.Replace(e2e.ShopVersion(env), e2e.ShopDrain, "drain: 100ms", 1) +
			"balancer: {groups: [test], path: /shop}\n"
		return w.JobFile("shop", text)
	}
	w.Must("deploy", file("{VERSION: v1}"))
	users := w.StartLoad(b.front.URL)
	users.AwaitOnly("v1")

	w.Must("deploy", file("{VERSION: v2}"))
	users.AwaitOnly("v2")

	b.set(func() { b.rejects = true })
	rejected := w.CLI("deploy", file("{VERSION: v3}"))
	require.Equal(t, 11, rejected.Code, rejected.Stdout+rejected.Stderr)
	require.Contains(t, rejected.Stdout+rejected.Stderr, "FAILED: template of group test",
		"the load balancer's response")
	b.set(func() { b.rejects = false })
	users.AwaitOnly("v2")

	b.set(func() { b.stalled = true })
	w.Must("deploy", "--detach", file("{VERSION: v4}"))
	w.Await(job, "the deploy waits for its load balancer", func() bool {
		d, err := w.Deploy(w.Ctx, job, 4)
		require.NoError(t, err)
		return d.Rollout != nil && strings.Contains(d.Rollout.Waits, "waiting for its load balancer")
	})
	require.NoError(t, s.Restart(ctx))
	b.set(func() { b.stalled = false })
	w.AwaitDeployEnd(job, 4, api.DeploySucceeded)
	users.AwaitOnly("v4")
	users.RequireNoErrors()

	w.Must("job", "remove", job, "--yes")
	w.Await(job, "the load balancer has nothing of it", func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return len(b.upstreams) == 0
	})
}
