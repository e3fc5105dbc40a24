package httpapi_test

import (
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

// beginTakeover is beginPair with writes that wait for the next leader. The leader has seen two agents,
// which are too small for one of the jobs.
func beginTakeover(t *testing.T) (leader, standby *world, p *pair) {
	t.Helper()
	leader, standby, p = beginPairOf(t, &pair{takeover: timeout})
	agent := func(id, host string) placement.Agent {
		return placement.Agent{ID: id, Host: host, Active: true, Total: big}
	}
	leader.deliver(core.Connecting{}, core.Subscribed{FrameworkID: "fw-1", Master: "master:5050"},
		core.Agents{Agents: []placement.Agent{agent("a-2", "host-1"), agent("a-1", "host-2")}})
	leader.put("web/prod/huge", `{"kind":"batch","command":"./huge","resources":{"cpus":1001,"memory":"64MiB"}}`)
	leader.do("POST", "/v1/jobs/web/prod/huge/runs", `{"runs":[{}]}`)
	require.EqualValues(t, 1, pendingOf(standby), "it shows the run")
	return leader, standby, p
}

func pendingOf(w *world) int {
	job, err := w.Job(ctx, "web/prod/huge")
	if err != nil {
		return 0
	}
	return job.Tasks.Pending
}

// expireLease lets the leader's lease expire.
func (p *pair) expireLease() {
	term := p.election.CurrentTerm()
	term.Expire()
	term.NotifyLost()
}

// A write that arrives while there is no leader is executed by the next one.
func TestTakeover_WritesWait(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(leader *world, release <-chan struct{}){
		"killed": func(leader *world, _ <-chan struct{}) { leader.api.Close() },
		"paused": func(leader *world, release <-chan struct{}) { leader.onRequest(func(*http.Request) { <-release }) },
	} {
		bubble.RunSubtest(t, name, func(t *testing.T) {
			leader, standby, p := beginTakeover(t)
			release, came, responses := make(chan struct{}), make(chan struct{}, 1), make(chan response, 1)
			t.Cleanup(func() { close(release) })
			lose(leader, release)
			standby.onRequest(func(*http.Request) { came <- struct{}{} })
			go func() {
				responses <- standby.do("PUT", "/v1/jobs/web/prod/hello", service, api.HeaderIdempotencyKey+": once")
			}()
			<-came
			standby.onRequest(nil)
			p.expireLease()
			a := <-responses
			require.Equal(t, http.StatusCreated, a.status, a.body)
			require.True(t, standby.engine.Leads())
			require.NotNil(t, standby.engine.View().Job("web/prod/hello"))
		})
	}
}

// Without an idempotency key, a write that the old leader may have executed is not sent to the next one.
func TestTakeover_UnknownOutcome(t *testing.T) { bubble.Run(t, testTakeover_UnknownOutcome) }
func testTakeover_UnknownOutcome(t *testing.T) {
	leader, standby, p := beginTakeover(t)
	release, came := make(chan struct{}), make(chan struct{}, 1)
	t.Cleanup(func() { close(release) })
	leader.onRequest(func(*http.Request) { came <- struct{}{}; <-release })
	responses := make(chan response, 1)
	go func() { responses <- standby.do("POST", "/v1/jobs/web/prod/huge/runs", `{"runs":[{}]}`) }()
	<-came
	p.expireLease()
	a := <-responses
	require.Equal(t, "urn:perigee:outcome-unknown", a.problem(http.StatusServiceUnavailable).Type)
}

func TestTakeover_OutcomeStaysUnknownIfRetriesFail(t *testing.T) {
	t.Parallel()
	for _, role := range []string{api.RoleStandby, api.RoleLeader} {
		bubble.RunSubtest(t, role, func(t *testing.T) {
			leader, standby, _ := beginPairOf(t, &pair{takeover: 3 * time.Second})
			var crashed atomic.Bool
			var failing http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method != http.MethodGet && !crashed.Swap(true) {
					panic(http.ErrAbortHandler)
				}
				w.Header().Set(api.HeaderRole, role)
				w.WriteHeader(http.StatusServiceUnavailable)
				w.(http.Flusher).Flush()
				w.Write([]byte(`{"type":"urn:perigee:unavailable"}`))
			})
			leader.handler.Store(&failing)
			a := standby.do("PUT", "/v1/jobs/web/prod/hello", service, api.HeaderIdempotencyKey+": once")
			require.Equal(t, "urn:perigee:outcome-unknown", a.problem(http.StatusServiceUnavailable).Type)

			// Go's transport repeats these by itself, since they reuse a connection.
			crashed.Store(false)
			a = standby.do("DELETE", "/v1/jobs/web/prod/hello", "", api.HeaderIdempotencyKey+": twice")
			require.Equal(t, "urn:perigee:outcome-unknown", a.problem(http.StatusServiceUnavailable).Type)
			leader.do("GET", "/v1/jobs", "")
			crashed.Store(false)
			_, err := leader.RemoveJob(ctx, "web/prod/hello", client.WriteOptions{})
			require.ErrorContains(t, err, "may have taken effect")
		})
	}
}

// systemd restarts a crashed leader before its lease expires, so a scheduler that does not lead has its address.
func TestTakeover_WritesWaitWhileTheLeaderIsRestarted(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		leader, standby, p := beginPairOf(t, &pair{takeover: timeout, access: &httpapi.Access{Reads: httpapi.ReadsTeam}})
		admin := leader.token("admin", "*")
		leader.handler.Store(p.start().handler.Load())
		responses := make(chan response, 1)
		go func() { responses <- standby.do("PUT", "/v1/jobs/web/prod/hello", service, admin) }()
		bubble.Advance(3 * time.Second)
		p.expireLease()
		a := <-responses
		require.Equal(t, http.StatusCreated, a.status, a.body)
	})
}

// A standby queries the leader for observations. Without a leader, it falls back to the journal, and reports that
// details are missing.
func TestTakeover_ReadsFallBackToJournal(t *testing.T) {
	bubble.Run(t, testTakeover_ReadsFallBackToJournal)
}
func testTakeover_ReadsFallBackToJournal(t *testing.T) {
	leader, standby, _ := beginTakeover(t)
	read := func(path string, into any) {
		t.Helper()
		a := standby.do("GET", path, "")
		require.Equal(t, http.StatusOK, a.status, a.body)
		require.NoError(t, json.Unmarshal([]byte(a.body), into))
	}
	var job api.Job
	standby.eventually("it says why the run waits", func() bool {
		read("/v1/jobs/web/prod/huge", &job)
		return len(job.Pending) == 1 && len(job.Pending[0].Refused) > 0
	})
	require.Equal(t, 2, job.Pending[0].Agents)
	agents, err := standby.Agents(ctx)
	require.NoError(t, err)
	require.Len(t, agents, 2)
	require.NotZero(t, agents[0].Total)
	require.Empty(t, agents[0].Note)

	leader.api.Close()
	agents, err = standby.Agents(ctx)
	require.NoError(t, err)
	require.Equal(t, []string{"host-1", "host-2"}, []string{agents[0].Host, agents[1].Host})
	require.Zero(t, agents[0].Total)
	require.Contains(t, agents[0].Note, "its resources are unknown: the leader, "+leader.url+", cannot be reached")
	agent, err := standby.Agent(ctx, "host-2")
	require.NoError(t, err)
	require.Equal(t, "a-1", agent.ID)

	read("/v1/jobs/web/prod/huge", &job)
	reason := job.Pending
	require.Len(t, reason, 1)
	require.Equal(t, 1, reason[0].Tasks)
	require.Contains(t, reason[0].Summary, "the reason is unknown here: the leader, "+leader.url+", cannot be reached")
	var one api.JobPending
	read("/v1/jobs/web/prod/huge/pending", &one)
	require.Equal(t, reason[0].Deploy, one.Reasons[0].Deploy)
	all, err := standby.Pending(ctx, "")
	require.NoError(t, err)
	require.Len(t, all, 1)
	var tasks api.Page[api.Task]
	read("/v1/tasks?state=pending", &tasks)
	require.Equal(t, "only the leader knows the reason", tasks.Items[0].Pending.Summary)
	task, err := standby.Task(ctx, tasks.Items[0].ID)
	require.NoError(t, err)
	require.Contains(t, task.Pending.Summary, "cannot be reached")
}

// A paused leader accepts requests, but must not delay reads.
func TestTakeover_ReadsOfAPausedLeader(t *testing.T) {
	bubble.Run(t, testTakeover_ReadsOfAPausedLeader)
}
func testTakeover_ReadsOfAPausedLeader(t *testing.T) {
	leader, standby, _ := beginTakeover(t)
	release := make(chan struct{})
	t.Cleanup(func() { close(release) })
	leader.onRequest(func(*http.Request) { <-release })
	agents, err := standby.Agents(ctx)
	require.NoError(t, err)
	require.Len(t, agents, 2)
	require.Contains(t, agents[0].Note, "it did not respond within 1s")
}
