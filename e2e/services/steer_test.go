package services

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
)

// gates are HTTP services that decide whether deploys continue. They record their requests.
type gates struct {
	url string

	mu       sync.Mutex
	requests map[string][]api.GateQuestion // by path
}

// startGates starts three gates: one responds with wait and then go, one always with stop, and one never.
func startGates(w *e2e.World) *gates {
	g := &gates{requests: map[string][]api.GateQuestion{}}
	respond := func(rw http.ResponseWriter, a api.GateAnswer) { _ = json.NewEncoder(rw).Encode(a) }
	mux := http.NewServeMux()
	mux.HandleFunc("POST /go", func(rw http.ResponseWriter, r *http.Request) {
		if g.record(w, r) == 1 {
			respond(rw, api.GateAnswer{Decision: api.GateWait, Reason: "not enough requests yet"})
		} else {
			respond(rw, api.GateAnswer{Decision: api.GateGo})
		}
	})
	mux.HandleFunc("POST /stop", func(rw http.ResponseWriter, r *http.Request) {
		g.record(w, r)
		respond(rw, api.GateAnswer{Decision: api.GateStop, Reason: "latency has doubled"})
	})
	mux.HandleFunc("POST /silent", func(_ http.ResponseWriter, r *http.Request) {
		g.record(w, r)
		<-r.Context().Done()
	})
	server := httptest.NewServer(mux)
	w.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	g.url = server.URL
	return g
}

// record records a request and returns the number of requests so far.
func (g *gates) record(w *e2e.World, r *http.Request) int {
	var q api.GateQuestion
	if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
		w.Errorf("a gate is asked what it cannot read: %v", err)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.requests[r.URL.Path] = append(g.requests[r.URL.Path], q)
	return len(g.requests[r.URL.Path])
}

func (g *gates) requestsTo(path string) []api.GateQuestion {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.requests[path]
}

// After the first instance of a canary deploy, a gate decides whether it continues.
func TestDeploy_CanaryQueriesAGate(t *testing.T) {
	w := e2e.Begin(t)
	g := startGates(w)
	for _, how := range []string{"go", "stop", "silent"} {
		w.Must("deploy", "--detach", w.JobFile(how, e2e.SleeperVersion("v1", e2e.FastUpdate)))
	}
	for _, how := range []string{"go", "stop", "silent"} {
		w.AwaitDeployEnd(w.JobName(how), 1, api.DeploySucceeded)
		canary := "{strategy: canary, deadline: 60s, steps: [{name: one, instances: 1, checks: {gate: {url: '" +
			g.url + "/" + how +
			"', interval: 100ms, deadline: 60s}}}]}"
		if how == "silent" {
			canary = strings.Replace(canary, "deadline: 60s}}", "deadline: 2s}}", 1)
		}
		w.Must("deploy", "--detach", w.JobFile(how, e2e.SleeperVersion("v2", canary)))
	}

	stopped := w.AwaitDeployEnd(w.JobName("stop"), 2, api.DeployRolledBack)
	require.Contains(t, stopped.Reason, "latency has doubled")
	pending := w.AwaitDeployEnd(w.JobName("silent"), 2, api.DeployRolledBack)
	require.Contains(t, pending.Reason, "2s", "the gate's deadline")
	w.AwaitDeployEnd(w.JobName("go"), 2, api.DeploySucceeded)
	for how, deploy := range map[string]uint32{"go": 2, "stop": 1, "silent": 1} {
		w.AwaitReady(w.JobName(how), 4)
		_, deploys := w.LiveTasks(w.JobName(how))
		require.Equal(t, []uint32{deploy, deploy, deploy, deploy}, deploys, how)
	}
	require.Len(t, g.requestsTo("/go"), 2, "it is asked again after it said wait, and not after it said go")
	q := g.requestsTo("/go")[0]
	require.Equal(t, api.GateQuestion{
		Job: w.JobName("go"), Deploy: 2, From: 1, Step: "one", Instances: 1, Digest: q.Digest,
	}, q)
	require.Equal(t, q.Digest, w.GetDeploy(w.JobName("go"), 2).Digest)
	require.NotEmpty(t, g.requestsTo("/silent"))
}

// A deploy is paused, resumed and promoted by hand. The next one is canceled, which restores the
// previous state.
func TestDeploy_SteeredByHand(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("shop")
	const byHand = "{strategy: canary, deadline: 60s, steps: [{instances: 1, manual: true}, {instances: 50%, " +
		"manual: true}]}"
	w.Must("deploy", w.JobFile("shop", e2e.SleeperVersion("v1", e2e.FastUpdate)))
	w.Must("deploy", "--detach", w.JobFile("shop", e2e.SleeperVersion("v2", byHand)))
	w.AwaitPhase(job, 2, api.PhasePromotion, 1)
	busy := w.CLI("deploy", w.JobFile("shop", e2e.SleeperVersion("v3", byHand)))
	require.Equal(t, 5, busy.Code, busy.Stdout+busy.Stderr)
	require.Contains(t, busy.Stderr, "deploy 2", "which one is in progress")

	w.Must("pause", job, "--deploy", "--reason", "lunch")
	require.Contains(t, w.Must("deploys", job, "2"), "lunch")
	paused := w.CLI("promote", job)
	require.Equal(t, 5, paused.Code, paused.Stderr)
	w.Must("resume", job, "--deploy")
	w.Must("promote", job)
	w.AwaitPhase(job, 2, api.PhasePromotion, 2)
	w.AwaitReady(job, 4)
	_, deploys := w.LiveTasks(job)
	require.Equal(t, []uint32{2, 2, 1, 1}, deploys, "half of the instances have moved")
	w.Must("promote", job, "--full")
	w.AwaitDeployEnd(job, 2, api.DeploySucceeded)

	w.Must("deploy", "--detach", w.JobFile("shop", e2e.SleeperVersion("v3", byHand)))
	w.AwaitPhase(job, 3, api.PhasePromotion, 1)
	w.Must("cancel", job, "--reason", "wrong branch")
	require.Contains(t, w.AwaitDeployEnd(job, 3, api.DeployCancelled).Reason, "wrong branch")
	w.AwaitReady(job, 4)
	_, deploys = w.LiveTasks(job)
	require.Equal(t, []uint32{2, 2, 2, 2}, deploys)

	w.Must("rollback", job, "--to", "1", "--yes")
	back := w.AwaitDeployEnd(job, 4, api.DeploySucceeded)
	require.Equal(t, api.DeployOfRollback, back.Kind)
	require.EqualValues(t, 1, back.Of)
	require.Equal(t, w.GetDeploy(job, 1).Digest, back.Digest)
	w.AwaitReady(job, 4)
}

// Several jobs in one file are deployed together or not at all.
func TestDeploy_GroupIsAllOrNothing(t *testing.T) {
	w := e2e.Begin(t)
	both := func(version, second string) string {
		file := w.JobFile("front",
			e2e.SleeperVersion(version, e2e.FastUpdate)+"---"+
				strings.Replace(second, "job: JOB", "job: "+w.JobName("back"), 1))
		return file
	}
	w.Must("deploy", both("v1", e2e.SleeperVersion("v1", e2e.FastUpdate)))
	undone := w.CLI("deploy", both("v2", failingVersion("v2", e2e.FastUpdate)))
	require.Equal(t, 11, undone.Code, undone.Stdout+undone.Stderr)
	for _, name := range []string{"front", "back"} {
		job := w.JobName(name)
		w.AwaitReady(job, 4)
		j := w.GetJob(job)
		require.Equal(t, map[string]string{"VERSION": "v1"}, j.Spec.Env, "%s has the spec of before", job)
		require.Equal(t, w.GetDeploy(job, 1).Digest, w.GetDeploy(job, j.Deploy).Digest)
	}
	require.Equal(t, api.DeploySucceeded, w.GetDeploy(w.JobName("front"), 2).State,
		"the first went well, and was undone because of the second")
	require.Equal(t, api.DeployRolledBack, w.GetDeploy(w.JobName("back"), 2).State)
	require.Contains(t, w.Must("groups"), "rolled back")
}

// A deploy can resume a paused job; if it fails, the job stays paused. Otherwise, the deploy starts when
// the job is resumed, and is rolled back if it fails.
func TestDeploy_ToResume(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("shop")
	w.Must("deploy", w.JobFile("shop", e2e.SleeperVersion("v1", e2e.FastUpdate)))
	w.Must("pause", job, "--reason", "an incident")
	w.AwaitReady(job, 0)
	bad := w.CLI("deploy", "--resume", w.JobFile("shop", failingVersion("v2", e2e.FastUpdate)))
	require.Contains(t, []int{10, 11}, bad.Code, bad.Stdout+bad.Stderr)
	w.AwaitReady(job, 0)
	require.Equal(t, "paused", w.GetJob(job).State)
	require.Contains(t, w.Must("deploy", w.JobFile("shop", failingVersion("v3", e2e.FastUpdate))),
		"starts when the job is resumed")
	w.Must("resume", job)
	w.Await(job, "the deploy returns", func() bool { return w.GetDeploy(job, 3).State == api.DeployRolledBack })
	w.AwaitReady(job, 4)
	w.Must("pause", job)
	w.Must("deploy", "--resume", w.JobFile("shop", e2e.SleeperVersion("v4", e2e.FastUpdate)))
	w.AwaitReady(job, 4)
	require.False(t, w.GetJob(job).Paused)
}

func TestScale_ForATime(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("shop")
	w.Must("deploy",
		w.JobFile("shop", strings.Replace(e2e.SleeperVersion("v1", e2e.FastUpdate), "instances: 4", "instances: 1", 1)))
	w.Must("scale", job, "3", "--for", "1h")
	require.Equal(t, 3, w.GetJob(job).Instances)
	require.Equal(t, api.TimedScale, w.GetJob(job).Timed[0].Action)
	w.Must("scale", job, "2", "--for", "2s")
	w.Await(job, "the scale is taken back", func() bool { return w.GetJob(job).Instances == 1 })
	require.Empty(t, w.GetJob(job).Timed)
	w.AwaitReady(job, 1)
}

// The exit status of plan distinguishes no changes, changes and invalid files.
func TestPlan_ExitStatus(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("shop")
	created := w.CLI("plan", w.JobFile("shop", e2e.SleeperVersion("v1", e2e.FastUpdate)))
	require.Equal(t, 7, created.Code, created.Stdout+created.Stderr)
	require.Equal(t, 4, w.CLI("status", job).Code, "a plan creates nothing")
	w.Must("deploy", w.JobFile("shop", e2e.SleeperVersion("v1", e2e.FastUpdate)))
	w.Must("plan", w.JobFile("shop", e2e.SleeperVersion("v1", e2e.FastUpdate)))
	changes := w.CLI("plan", w.JobFile("shop", e2e.SleeperVersion("v2", e2e.OneByOne)))
	require.Equal(t, 7, changes.Code, changes.Stdout+changes.Stderr)
	require.Contains(t, changes.Stdout, "env.VERSION")
	require.Contains(t, changes.Stdout, "v2")
	invalid := w.CLI("plan", w.JobFile("shop", e2e.SleeperVersion("v2", "{batch: 0}")))
	require.Equal(t, 3, invalid.Code, invalid.Stdout+invalid.Stderr)
	require.EqualValues(t, 1, w.GetJob(job).Deploy, "a plan deploys nothing")
}
