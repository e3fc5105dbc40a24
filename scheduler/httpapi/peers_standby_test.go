package httpapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
	leases "github.com/perigee-sched/perigee/scheduler/store/lease/memory"
)

// pair is two schedulers that share a journal and an election, each with its API. There is no Mesos.
type pair struct {
	*testing.T
	storage  *memory.Storage
	election *leases.Election
	all      []*world
	access   *httpapi.Access
	limits   httpapi.Limits
	executor string
	takeover time.Duration // how long writes wait for the next leader; 0 means not at all
}

func beginPair(t *testing.T) (leader, standby *world, p *pair) {
	t.Helper()
	return beginPairWith(t, nil)
}

func beginPairWith(t *testing.T, access *httpapi.Access) (leader, standby *world, p *pair) {
	t.Helper()
	return beginPairOf(t, &pair{access: access})
}

// beginPairOf is beginPair with the API options in p.
func beginPairOf(t *testing.T, p *pair) (leader, standby *world, _ *pair) {
	t.Helper()
	p.T, p.storage, p.election = t, new(memory.Storage), new(leases.Election)
	leader = p.start()
	leader.eventually("it leads", leader.engine.Leads)
	standby = p.start()
	standby.eventually("it stands by", func() bool { return len(standby.engine.Status().Schedulers) == 2 })
	return leader, standby, p
}

// onRequest calls hook for every request to one scheduler of a pair; nil removes the hook.
func (w *world) onRequest(hook func(*http.Request)) {
	if hook == nil {
		w.heard.Store(nil)
		return
	}
	w.heard.Store(&hook)
}

// onHeaders calls hook with the headers of every request to one scheduler of a pair.
func (w *world) onHeaders(hook func(http.Header)) {
	w.onRequest(func(r *http.Request) { hook(r.Header) })
}

func (p *pair) start() *world {
	p.Helper()
	w := &world{TB: p.T, storage: p.storage}
	w.api = bubble.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if hear := w.heard.Load(); hear != nil {
			(*hear)(r)
		}
		(*w.handler.Load()).ServeHTTP(rw, r)
	}))
	w.url = w.api.URL
	w.mesos = newMesos(p.T)
	w.engine = engine.New(engine.Options{
		Journal: p.storage.Open(), Lease: p.election.Open(w.url), Caller: w.mesos, MaxEvents: 1000,
		BeforeStepDown: func(ctx context.Context) { w.server.TokenUses().Save(ctx) },
		Elected: core.Elected{
			Scheduler: w.url, Address: w.url, Incarnation: "i1", Secret: []byte("of " + w.url),
		},
	})
	s, err := httpapi.New(httpapi.Options{
		Scheduler:       w.engine,
		Cluster:         "test",
		Access:          p.access,
		Limits:          p.limits,
		Executor:        p.executor,
		InitCode:        "code of " + w.url,
		FailoverTimeout: max(p.takeover, 1),
		Log:             slog.New(slog.DiscardHandler),
		Version:         fmt.Sprint("v", len(p.all)),
	})
	require.NoError(p, err)
	w.server = s
	h := s.Handler()
	w.handler.Store(&h)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := w.engine.Run(ctx); err != nil {
			p.Errorf("the engine failed: %v", err)
		}
	})
	p.Cleanup(func() {
		w.api.CloseClientConnections()
		w.api.Close()
		cancel()
		running.Wait()
	})
	w.Client, err = client.New(w.url, client.WithActor("tester"), client.WithHTTPClient(http.DefaultClient))
	require.NoError(p, err)
	p.all = append(p.all, w)
	bubble.Wait()
	return w
}

func TestStandby_ForwardsWrites(t *testing.T) { bubble.Run(t, testStandby_ForwardsWrites) }
func testStandby_ForwardsWrites(t *testing.T) {
	leader, standby, _ := beginPair(t)
	for round := range 20 {
		job := fmt.Sprintf("web/prod/hello-%d", round)
		a := standby.do("PUT", "/v1/jobs/"+job, service, "X-Perigee-Actor: ann", "Idempotency-Key: k"+job)
		require.Equal(t, http.StatusCreated, a.status, a.body)
		require.Equal(t, []string{"standby"}, a.header.Values(api.HeaderRole))
		require.Equal(t, []string{leader.url}, a.header.Values(api.HeaderLeader))
		require.Len(t, a.header.Values(api.HeaderIndex), 1)
		require.Equal(t, `"1"`, a.header.Get("ETag"))
		index, err := strconv.ParseUint(a.header.Get(api.HeaderIndex), 10, 64)
		require.NoError(t, err)
		require.GreaterOrEqual(t, standby.engine.View().Index, index, "it is answered once it is shown here")
		require.Equal(t, http.StatusOK, standby.do("GET", "/v1/jobs/"+job, "").status)
	}
	second := standby.do("PUT", "/v1/jobs/web/prod/hello-0", service, "Idempotency-Key: kweb/prod/hello-0")
	require.Equal(t, "true", second.header.Get(api.HeaderReplayed))
	second = leader.do("PUT", "/v1/jobs/web/prod/hello-0", service, "Idempotency-Key: kweb/prod/hello-0")
	require.Equal(t, "true", second.header.Get(api.HeaderReplayed), "a repetition may take another way")
	require.Equal(t, "ann", standby.engine.View().Deploy("web/prod/hello-0", 1).Author)
	standby.do("PUT", "/v1/jobs/web/prod/hello", `{"kind":"servise"}`).problem(http.StatusUnprocessableEntity)
	standby.do("PUT", "/v1/jobs/web/prod/hello", service, "Sec-Fetch-Site: cross-site").problem(http.StatusForbidden)
	standby.do("POST", "/v1/jobs/web/prod/hello-0/pause", "", "Origin: "+standby.url, "Sec-Fetch-Site: same-origin")
	require.True(t, standby.engine.View().Job("web/prod/hello-0").Paused,
		"a page that this scheduler served may write here")
	standby.do("POST", "/v1/jobs", "").problem(http.StatusMethodNotAllowed)
	standby.do("GET", "/v1/agents/none", "").problem(http.StatusNotFound)
	require.Equal(t, []string{"standby"}, standby.do("GET", "/v1/agents", "").header.Values(api.HeaderRole))
	require.Equal(t, "leader", leader.do("GET", "/v1/jobs", "").header.Get(api.HeaderRole))
	require.Equal(t, http.StatusOK, standby.do("HEAD", "/v1/agents", "").status)
}

func TestStandby_ReadsWaitForAnIndex(t *testing.T) { bubble.Run(t, testStandby_ReadsWaitForAnIndex) }
func testStandby_ReadsWaitForAnIndex(t *testing.T) {
	leader, standby, _ := beginPair(t)
	leader.put("web/prod/hello", service)
	index := leader.engine.View().Index
	a := standby.do("GET", fmt.Sprintf("/v1/jobs/web/prod/hello?min_index=%d", index), "")
	require.Equal(t, http.StatusOK, a.status, a.body)
	require.Equal(t, strconv.FormatUint(index, 10), a.header.Get(api.HeaderIndex))
	standby.do("GET", fmt.Sprintf("/v1/jobs?min_index=%d", index+1), "").problem(http.StatusGatewayTimeout)
}

func TestStandby_ReportsRole(t *testing.T) { bubble.Run(t, testStandby_ReportsRole) }
func testStandby_ReportsRole(t *testing.T) {
	leader, standby, p := beginPair(t)
	var ready api.Readiness
	require.NoError(t, json.Unmarshal([]byte(standby.do("GET", "/readyz", "").body), &ready))
	require.Equal(t, api.Readiness{Ready: true, Role: "standby", Leader: leader.url}, ready)
	var status api.Scheduler
	require.NoError(t, json.Unmarshal([]byte(standby.do("GET", "/v1/scheduler", "").body), &status))
	require.Equal(t, "standby", status.Role)
	require.Equal(t, leader.url, status.Leader)
	require.Equal(t, []string{leader.url, standby.url}, status.Schedulers)
	require.NotNil(t, status.Lag)
	require.EqualValues(t, 1, status.Epoch)
	require.Empty(t, status.NotWritable)

	p.election.CurrentTerm().PauseRenewal(true) // cut the leader off
	a := leader.do("GET", "/v1/scheduler", "")
	require.NoError(t, json.Unmarshal([]byte(a.body), &status))
	require.Equal(t, "standby", a.header.Get(api.HeaderRole))
	require.Contains(t, status.NotWritable, "not renewed")
	leader.do("GET", "/readyz", "").problem(http.StatusServiceUnavailable)
	leader.eventually("writes are refused", func() bool {
		return strings.Contains(leader.do("PUT", "/v1/jobs/web/prod/hello", service).body, "nothing was changed")
	})
	require.Equal(t, http.StatusOK, leader.do("GET", "/v1/jobs", "").status)
}

// All schedulers are listed, including one that does not respond.
func TestStandby_ListsSchedulers(t *testing.T) { bubble.Run(t, testStandby_ListsSchedulers) }
func testStandby_ListsSchedulers(t *testing.T) {
	leader, standby, p := beginPair(t)
	leader.put("web/prod/hello", service)
	dead := "http://" + bubble.ClosedAddress
	ctx, cancel := context.WithCancel(context.Background())
	var standing sync.WaitGroup
	standing.Go(func() { _, _ = p.election.Open(dead).Acquire(ctx) })
	t.Cleanup(func() {
		cancel()
		standing.Wait()
	})
	var all []api.Scheduler
	var page api.Page[api.Scheduler]
	require.NoError(t, json.Unmarshal([]byte(standby.do("GET", "/v1/schedulers", "").body), &page))
	all = page.Items
	require.Len(t, all, 3)
	require.Empty(t, all[0].Unreachable+all[1].Unreachable)
	require.Contains(t, all[2].Unreachable, "connection refused")
	require.Equal(t, []string{leader.url, standby.url, dead}, []string{all[0].Address, all[1].Address, all[2].Address})
	require.Equal(t, []string{"leader", "standby", "standby"}, []string{all[0].Role, all[1].Role, all[2].Role})
	require.Nil(t, all[0].Lag)
	require.NotNil(t, all[1].Lag)
	require.EqualValues(t, leader.engine.View().Index, all[0].Index)
}

func TestStandby_StepDown(t *testing.T) { bubble.Run(t, testStandby_StepDown) }
func testStandby_StepDown(t *testing.T) {
	leader, standby, _ := beginPair(t)
	leader.put("web/prod/hello", service)
	events, err := leader.Events(ctx, client.EventFilter{Type: "scheduler.*"})
	require.NoError(t, err)
	defer events.Close()
	a := standby.do("POST", "/v1/scheduler/step-down", "", api.HeaderActor+": ada", api.HeaderIdempotencyKey+": once")
	require.Equal(t, http.StatusOK, a.status, a.body)
	var prev api.Scheduler
	require.NoError(t, json.Unmarshal([]byte(a.body), &prev))
	require.Equal(t, leader.url, prev.Address)
	require.True(t, standby.engine.Leads(), "the other leads")
	require.EqualValues(t, standby.url, leader.engine.Leader(), "the first stands by")
	require.Equal(t, http.StatusCreated, leader.do("PUT", "/v1/jobs/web/prod/other", service).status)
	require.EqualValues(t, 2, standby.engine.View().Epoch)
	second := leader.do("POST", "/v1/scheduler/step-down", "", api.HeaderIdempotencyKey+": once")
	require.Equal(t, http.StatusOK, second.status, second.body)
	require.True(t, standby.engine.Leads(), "a retry moves no other leader")
	_, reported := readUntil(t, events, "scheduler.elected")
	require.Equal(t, "dev.perigee.scheduler.stepping_down", reported[0].Type)
	require.Equal(t, "ada", reported[0].Data.Actor)
	require.NotEmpty(t, reported[0].Subject)
}

func TestStandby_WhenNobodyLeads(t *testing.T) { bubble.Run(t, testStandby_WhenNobodyLeads) }
func testStandby_WhenNobodyLeads(t *testing.T) {
	leader, standby, p := beginPair(t)
	leader.put("web/prod/hello", service)
	a := standby.do("PUT", "/v1/jobs/web/prod/hello", service, api.HeaderForwardedBy+": http://other")
	require.Contains(t, a.problem(http.StatusServiceUnavailable).Detail, "http://other forwarded this request")

	leader.api.Close() // the process is gone, but its lease is still valid
	a = standby.do("PUT", "/v1/jobs/web/prod/hello", service)
	require.Contains(t, a.problem(http.StatusServiceUnavailable).Detail, "cannot be reached")
	require.Equal(t, "1", a.header.Get("Retry-After"))

	p.storage.SetUnreachable(true) // nobody can lead any more
	term := p.election.CurrentTerm()
	term.Expire()
	term.NotifyLost()
	require.NotEqual(t, leader.url, standby.engine.Leader(), "it wants to lead")
	a = standby.do("PUT", "/v1/jobs/web/prod/hello", service)
	require.Equal(t, "urn:perigee:unavailable", a.problem(http.StatusServiceUnavailable).Type)
	standby.do("GET", "/v1/agents", "").problem(http.StatusServiceUnavailable)
	require.Equal(t, http.StatusOK, standby.do("GET", "/v1/jobs/web/prod/hello", "").status, "reads go on")
	p.storage.SetUnreachable(false)
	standby.eventually("somebody leads", func() bool { return leader.engine.Leads() || standby.engine.Leads() })
}

// A leader that accepts a write and does not respond may have executed it.
func TestStandby_UnresponsiveLeader(t *testing.T) { bubble.Run(t, testStandby_UnresponsiveLeader) }
func testStandby_UnresponsiveLeader(t *testing.T) {
	deaf := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		panic(http.ErrAbortHandler)
	}))
	defer deaf.Close()
	p := &pair{T: t, storage: new(memory.Storage), election: new(leases.Election)}
	_, err := p.election.Open(deaf.URL).Acquire(ctx)
	require.NoError(t, err)
	standby := p.start()
	a := standby.do("PUT", "/v1/jobs/web/prod/hello", service)
	require.Equal(t, "urn:perigee:outcome-unknown", a.problem(http.StatusServiceUnavailable).Type)
	standby.do("GET", "/v1/agents", "").problem(http.StatusServiceUnavailable)
	began := time.Now()
	require.Equal(t, http.StatusOK, standby.do("GET", "/v1/scheduler", "").status)
	require.Less(t, time.Since(began), 5*time.Second)
}
