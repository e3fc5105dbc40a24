package httpapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// site returns a spec whose instances are ready as soon as they run, with additional fields such as
// `"instances": 3, "command": "./slow"`.
func site(more string) string {
	fields := map[string]json.RawMessage{}
	for _, fragment := range []string{
		`{"kind":"service","command":"./serve","instances":2,"resources":{"cpus":0.1,"memory":"64MiB"},"ports":["http"],"ready":{"after":"1ms"},"stop":{"drain":"1ms"}}`,
		"{" + more + "}",
	} {
		if err := json.Unmarshal([]byte(fragment), &fields); err != nil {
			panic(fragment + err.Error())
		}
	}
	text, err := json.Marshal(fields)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// specOf parses a spec as the client would send it.
func specOf(job, text string) *api.Spec {
	spec := new(api.Spec)
	if err := json.Unmarshal([]byte(text), spec); err != nil {
		panic(err)
	}
	spec.Job = job
	return spec
}

// deploy starts a deploy and requires that it was accepted.
func (w *world) deploy(job, spec string, change ...func(*api.DeployRequest)) *api.WrittenDeploy {
	w.Helper()
	r := &api.DeployRequest{Spec: specOf(job, spec)}
	for _, c := range change {
		c(r)
	}
	d, err := w.StartDeploy(ctx, r, client.WriteOptions{})
	require.NoError(w, err)
	require.True(w, d.Changed)
	return d
}

// awaitDeployEnd waits until a deploy has ended, and requires the given state.
func (w *world) awaitDeployEnd(job string, number uint32, state api.DeployState) *api.Deploy {
	w.Helper()
	d, err := w.AwaitDeploy(ctx, job, number, timeout)
	require.NoError(w, err)
	require.Equal(w, state, d.State, "%s %+v", d.Reason, d.Rollout)
	return d
}

// awaitPhase waits until a deploy is in a phase.
func (w *world) awaitPhase(job string, number uint32, phase api.RolloutPhase) *api.Deploy {
	w.Helper()
	var d *api.Deploy
	w.eventually("the deploy is "+string(phase), func() bool {
		var err error
		d, err = w.Deploy(ctx, job, number)
		require.NoError(w, err)
		return d.Rollout != nil && d.Rollout.Phase == phase
	})
	return d
}

const shop = "web/prod/shop"

func TestDeploy_ReturnsImmediately(t *testing.T) { bubble.Run(t, testDeploy_ReturnsImmediately) }
func testDeploy_ReturnsImmediately(t *testing.T) {
	w := begin(t)
	w.mesos.setStuck(true) // so that the response cannot have waited for the deploy
	a := w.do("POST", "/v1/jobs/"+shop+"/deploys",
		`{"spec": `+site("")+`, "author": "ci", "message": "first", "links": {"build": "https://ci/1"}}`)
	require.Equal(t, http.StatusCreated, a.status, a.body)
	require.Equal(t, `"1"`, a.header.Get("ETag"))
	var d api.WrittenDeploy
	require.NoError(t, json.Unmarshal([]byte(a.body), &d))
	require.True(t, d.Changed)
	require.True(t, d.Created)
	require.Equal(t, api.DeployOfSpec, d.Kind)
	require.Equal(t, "ci", d.Author)
	require.Equal(t, map[string]string{"build": "https://ci/1"}, d.Links)
	require.NotNil(t, d.Rollout)
	require.Nil(t, d.Spec)
	w.awaitStarting(shop, 2)
	w.mesos.setStuck(false)
	over := w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	require.Equal(t, 2, over.Updated)
	require.Nil(t, over.Rollout)
	require.Equal(t, "./serve", over.Spec.Command)
	require.NotNil(t, over.EndedAt)
}

func TestDeploy_EqualSpecIsNoOp(t *testing.T) { bubble.Run(t, testDeploy_EqualSpecIsNoOp) }
func testDeploy_EqualSpecIsNoOp(t *testing.T) {
	w := begin(t)
	w.deploy(shop, site(""))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	for _, second := range []struct {
		more    string
		changed bool
	}{{"", false}, {`"instances": 3`, true}, {`"instances": 3`, false}} { // scaling is not a deploy
		a := w.do("POST", "/v1/jobs/"+shop+"/deploys", `{"spec": `+site(second.more)+`}`)
		require.Equal(t, http.StatusOK, a.status, a.body)
		var d api.WrittenDeploy
		require.NoError(t, json.Unmarshal([]byte(a.body), &d))
		require.Equal(t, second.changed, d.Changed)
		require.EqualValues(t, 1, d.Number)
	}
}

func TestDeploy_ConflictNamesDeployInProgress(t *testing.T) {
	bubble.Run(t, testDeploy_ConflictNamesDeployInProgress)
}
func testDeploy_ConflictNamesDeployInProgress(t *testing.T) {
	w := begin(t)
	w.deploy(shop, site(""))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	w.deploy(shop, site(`"command": "./slow"`), func(r *api.DeployRequest) { r.Message = "the slow one" })
	path := "/v1/jobs/" + shop
	for _, rejected := range []struct{ path, body string }{
		{path + "/deploys", `{"spec": ` + site(`"command": "./other"`) + `}`},
		{path + "/bounce", ``},
		{"/v1/deploy-groups",
			`{"specs": [` + strings.Replace(site(`"command": "./other"`), "{", `{"job": "`+shop+`", `, 1) + `]}`},
	} {
		p := w.do("POST", rejected.path, rejected.body).problem(http.StatusConflict)
		require.Equal(t, "urn:perigee:conflict", p.Type)
		require.NotNil(t, p.Deploy, "%s %+v", rejected.path, p)
		require.EqualValues(t, 2, p.Deploy.Number)
		require.Equal(t, "the slow one", p.Deploy.Message)
		require.Equal(t, api.DeployInProgress, p.Deploy.State)
	}
	w.deploy(shop, site(`"command": "./other"`), func(r *api.DeployRequest) { r.Replace = true })
	w.awaitDeployEnd(shop, 2, api.DeploySuperseded)
	w.awaitDeployEnd(shop, 3, api.DeploySucceeded)
}

func TestDeploy_IsIdempotent(t *testing.T) { bubble.Run(t, testDeploy_IsIdempotent) }
func testDeploy_IsIdempotent(t *testing.T) {
	w := begin(t)
	body := `{"spec": ` + site("") + `, "message": "x"}`
	send := func(body string) response {
		return w.do("POST", "/v1/jobs/"+shop+"/deploys", body, "Idempotency-Key: build-7")
	}
	require.Equal(t, http.StatusCreated, send(body).status)
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	second := send(body)
	require.Equal(t, http.StatusCreated, second.status, second.body)
	require.Equal(t, "true", second.header.Get(api.HeaderReplayed))
	require.Equal(t, `"1"`, second.header.Get("ETag"))
	require.Contains(t, second.body, `"state":"succeeded"`, "its current state is reported")
	require.Equal(t, "urn:perigee:idempotency-key-reused",
		send(`{"spec": `+site("")+`}`).problem(http.StatusConflict).Type)
	require.Equal(t, "urn:perigee:stale",
		w.do("POST", "/v1/jobs/"+shop+"/deploys", `{"spec": `+site(`"command": "./new"`)+`}`, `If-Match: "7"`).
			problem(http.StatusPreconditionFailed).Type)
}

func TestDeploy_ReportsRolloutProgress(t *testing.T) {
	bubble.Run(t, testDeploy_ReportsRolloutProgress)
}
func testDeploy_ReportsRolloutProgress(t *testing.T) {
	w := begin(t)
	w.deploy(shop, site(`"instances": 4`))
	first := w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	require.Equal(t, 4, first.Updated)
	w.deploy(shop, site(`"instances": 4, "command": "./slow", "update": {"batch": [1, 2], "deadline": "5m"}`))
	var d *api.Deploy
	d = w.awaitPhase(shop, 2, api.PhaseMoving)
	require.EqualValues(t, "starting", d.Rollout.Progress[0].State, "the first instance's new task starts")
	r := d.Rollout
	require.Equal(t, []int{1, 3, 1}, []int{r.Step, r.Steps, r.Target})
	require.Equal(t, api.StrategyRolling, r.Strategy)
	require.EqualValues(t, 1, r.Back)
	require.NotNil(t, r.Deadline)
	require.Equal(t, 5*time.Minute, r.Deadline.Sub(d.CreatedAt))
	require.Contains(t, r.Waits, "instance 0 is starting")
	require.Len(t, r.Progress, 4)
	require.True(t, r.Progress[0].Moved)
	require.EqualValues(t, 2, r.Progress[0].Deploy)
	require.False(t, r.Progress[0].Ready)
	require.NotEmpty(t, r.Progress[0].Old, "the old task keeps running")
	require.Equal(t, api.InstanceProgress{Instance: 3, Deploy: 1, Task: r.Progress[3].Task, State: "running",
		Ready: true, Host: "host-1"}, r.Progress[3])
	job, err := w.Job(ctx, shop)
	require.NoError(t, err)
	require.Equal(t, 4, job.Tasks.Ready)
	require.NotNil(t, job.LatestDeploy.Rollout)
	require.Nil(t, job.LatestDeploy.Rollout.Progress)

	for _, e := range []core.Input{core.Disconnected{Reason: "a test"}, core.Connecting{}} {
		w.deliver(e)
	}
	w.eventually("the deadline counts from the subscription", func() bool {
		d, err := w.Deploy(ctx, shop, 2)
		require.NoError(t, err)
		return d.Rollout.Deadline != nil && d.Rollout.Deadline.After(*r.Deadline)
	})

	paused, err := w.PauseDeploy(ctx, shop, 0, "lunch", client.WriteOptions{})
	require.NoError(t, err)
	require.True(t, paused.Rollout.Paused)
	require.Equal(t, "by tester: lunch", paused.Rollout.Pause)
	require.Equal(t, "paused by tester: lunch", paused.Rollout.Waits)
	require.Nil(t, paused.Rollout.Deadline)
	resumed, err := w.ResumeDeploy(ctx, shop, 2, "", client.WriteOptions{})
	require.NoError(t, err)
	require.False(t, resumed.Rollout.Paused)
	_, err = w.CancelDeploy(ctx, shop, 2, "wrong build", client.WriteOptions{})
	require.NoError(t, err)
	d = w.awaitDeployEnd(shop, 2, api.DeployCancelled)
	require.Contains(t, d.Reason, "wrong build")
	p := w.do("POST", "/v1/jobs/"+shop+"/deploys/2/pause", "").problem(http.StatusConflict)
	require.Contains(t, p.Detail, "has already ended: cancelled")
}

func TestDeploy_RollsBackAndReportsFailures(t *testing.T) {
	bubble.Run(t, testDeploy_RollsBackAndReportsFailures)
}
func testDeploy_RollsBackAndReportsFailures(t *testing.T) {
	w := begin(t)
	w.deploy(shop, site(""))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	broken := site(`"command": "./broken", "restart": {"min": "100ms", "max": "100ms"}, "update": {"retries": 1}`)
	w.deploy(shop, broken)
	d := w.awaitDeployEnd(shop, 2, api.DeployRolledBack)
	require.Contains(t, d.Reason, "exited with status 3")
	require.Contains(t, d.Reason, "back on deploy 1")
	w.deploy(shop, strings.Replace(broken, `"retries":1`, `"retries":1,"on_failure":"pause"`, 1))
	d, err := w.AwaitDeploy(ctx, shop, 3, timeout)
	require.NoError(t, err)
	require.Equal(t, api.DeployInProgress, d.State)
	require.True(t, d.Rollout.Paused)
	require.Contains(t, d.Rollout.Failed, "instance 0 failed 2 times (1 tolerated): exited with status 3")
	require.Equal(t, "it failed: "+d.Rollout.Failed, d.Rollout.Pause)
	require.GreaterOrEqual(t, d.Rollout.Progress[0].Failures, 2,
		"the instance keeps failing while the deploy is paused")
	require.Contains(t, d.Rollout.Progress[0].Message, "exited with status 3")
	second, err := w.AwaitDeploy(ctx, shop, 3, 10*time.Millisecond)
	require.NoError(t, err)
	require.NotEmpty(t, second.Rollout.Failed, "a request for an unchanged deploy blocks")
	_, err = w.CancelDeploy(ctx, shop, 3, "", client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, api.DeployCancelled, w.awaitDeployEnd(shop, 3, api.DeployCancelled).State)
	_, err = w.PauseDeploy(ctx, shop, w.deploy(shop, site(`"command": "./slow"`)).Number, "it failed: no",
		client.WriteOptions{})
	require.NoError(t, err)
	byHand, err := w.Deploy(ctx, shop, 4)
	require.NoError(t, err)
	require.True(t, byHand.Rollout.Paused)
	require.Empty(t, byHand.Rollout.Failed, "a person's reason is no failure")
}

func TestDeploy_CanaryPromotionAndGate(t *testing.T) {
	bubble.Run(t, testDeploy_CanaryPromotionAndGate)
}
func testDeploy_CanaryPromotionAndGate(t *testing.T) {
	var open atomic.Bool
	requested := make(chan api.GateQuestion, 1000)
	gate := bubble.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		var q api.GateQuestion
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			t.Error(err)
		}
		requested <- q
		if !open.Load() {
			http.Error(rw, "not yet", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprint(rw, `{"decision": "go", "reason": "looks good"}`)
	}))
	t.Cleanup(gate.Close)
	w := begin(t)
	w.deploy(shop, site(`"instances": 3`))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	d := w.deploy(shop, site(`"instances": 3, "command": "./new", "update": {"strategy": "canary", "steps": [
		{"name": "look", "instances": 1, "manual": true},
		{"name": "ask", "instances": 2, "checks": {"gate": {"url": "`+gate.URL+`/check", "interval": "100ms"}}}]}`))
	require.Equal(t, "look", d.Rollout.StepName)
	stands := w.awaitPhase(shop, 2, api.PhasePromotion)
	require.Equal(t, "to be promoted", stands.Rollout.Waits)
	require.Equal(t, 1, stands.Updated)
	_, err := w.PromoteDeploy(ctx, shop, 0, false, client.WriteOptions{})
	require.NoError(t, err)
	q := <-requested
	require.Equal(t, api.GateQuestion{Job: shop, Deploy: 2, From: 1, Step: "ask", Instances: 2, Digest: d.Digest}, q)
	gated := w.awaitPhase(shop, 2, api.PhaseGate)
	require.EqualValues(t, `the gate: gate `+gate.URL+`/check responded 503: "not yet"`, gated.Rollout.Waits)
	require.NotNil(t, gated.Rollout.Deadline)
	open.Store(true)
	w.awaitDeployEnd(shop, 2, api.DeploySucceeded)
}

func TestDeploy_RollsBackIfTheGateSaysStop(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		gate := bubble.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(rw, `{"decision": "stop", "reason": "latency has doubled"}`)
		}))
		t.Cleanup(gate.Close)
		w := begin(t)
		w.deploy(shop, site(""))
		w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
		w.deploy(shop, site(`"command": "./new", "update": {"strategy": "canary",
			"steps": [{"instances": 1, "checks": {"gate": {"url": "`+gate.URL+`"}}}]}`))
		require.Contains(t, w.awaitDeployEnd(shop, 2, api.DeployRolledBack).Reason, "stop: latency has doubled")
	})
}

func TestDeploy_BlueGreenSwitchesAtomicallyAndRollsBack(t *testing.T) {
	bubble.Run(t, testDeploy_BlueGreenSwitchesAtomicallyAndRollsBack)
}
func testDeploy_BlueGreenSwitchesAtomicallyAndRollsBack(t *testing.T) {
	w := begin(t)
	w.deploy(shop, site(""))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	watching, stop := context.WithCancel(ctx)
	defer stop()
	lists := make(chan string, 100)
	go func() {
		defer close(lists)
		for e, err := range w.FollowEndpoints(watching, shop) {
			if err != nil {
				return
			}
			lists <- deploysOf(e)
		}
	}()
	require.Equal(t, "1 1", <-lists)
	w.deploy(shop, site(`"command": "./new", "update": {"strategy": "blue-green", "keep": "1h"}`))
	d := w.awaitDeployEnd(shop, 2, api.DeploySucceeded)
	require.Equal(t, "2 2", <-lists, "never a mixture, never fewer")
	require.Equal(t, api.PhaseKeeping, d.Rollout.Phase)
	require.NotNil(t, d.Rollout.Until)
	require.NotEmpty(t, d.Rollout.Progress[0].Old)
	job, err := w.Job(ctx, shop)
	require.NoError(t, err)
	require.Equal(t, 4, job.Tasks.Running)
	require.Equal(t, 2, job.Tasks.Ready, "those that serve")
	back, err := w.Rollback(ctx, shop, api.RollbackRequest{DeployNotes: api.DeployNotes{Message: "slow pages"}},
		client.WriteOptions{})
	require.NoError(t, err)
	require.EqualValues(t, 2, back.Number)
	require.Equal(t, "1 1", <-lists)
	d = w.awaitDeployEnd(shop, 2, api.DeployRolledBack)
	require.Contains(t, d.Reason, "slow pages")
	require.NoError(t, removed(w, shop))
	for list := range lists { // until the job is gone
		require.NotContains(t, list, "2")
	}
}

func removed(w *world, job string) error {
	_, err := w.RemoveJob(ctx, job, client.WriteOptions{})
	return err
}

func deploysOf(e *api.Endpoints) string {
	var out []string
	for _, one := range e.Endpoints {
		out = append(out, fmt.Sprint(one.Deploy))
	}
	return strings.Join(out, " ")
}

func TestDeploy_BounceAndRestart(t *testing.T) { bubble.Run(t, testDeploy_BounceAndRestart) }
func testDeploy_BounceAndRestart(t *testing.T) {
	w := begin(t)
	w.deploy(shop, site(""))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	before, err := w.Endpoints(ctx, shop)
	require.NoError(t, err)
	w.mesos.setStuck(true) // or the first step may end before the response is built
	b, err := w.Bounce(ctx, shop, api.BounceRequest{Incremental: true, DeployNotes: api.DeployNotes{Message: "leak"}},
		client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, api.DeployOfBounce, b.Kind)
	require.EqualValues(t, 1, b.Of)
	require.Equal(t, []int{1, 2}, []int{b.Rollout.Step, b.Rollout.Steps}, "one after the other")
	w.mesos.setStuck(false)
	w.awaitDeployEnd(shop, 2, api.DeploySucceeded)
	after, err := w.Endpoints(ctx, shop)
	require.NoError(t, err)
	require.Len(t, after.Endpoints, 2)
	for i := range after.Endpoints {
		require.NotEqual(t, before.Endpoints[i].Task, after.Endpoints[i].Task)
		require.NotZero(t, after.Endpoints[i].Ports["http"])
		require.Equal(t, "host-1", after.Endpoints[i].Host)
	}
	written, err := w.RestartInstance(ctx, shop, 1, "stuck", client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, after.Endpoints[1].Task, written.Task)
	w.eventually("another task serves instance 1 alone", func() bool {
		now, err := w.Endpoints(ctx, shop)
		require.NoError(t, err)
		return len(now.Endpoints) == 2 && now.Endpoints[0].Task == after.Endpoints[0].Task &&
			now.Endpoints[1].Task != after.Endpoints[1].Task
	})
	for path, status := range map[string]int{
		"/instances/9/restart": 404, "/instances/x/restart": 422, "/instances/-1/restart": 422,
	} {
		w.do("POST", "/v1/jobs/"+shop+path, "").problem(status)
	}
}

func TestDeploy_StandbyReportsProgressAndEndpoints(t *testing.T) {
	bubble.Run(t, testDeploy_StandbyReportsProgressAndEndpoints)
}
func testDeploy_StandbyReportsProgressAndEndpoints(t *testing.T) {
	leader, standby, _ := beginPair(t)
	require.NoError(t, leader.engine.Deliver(ctx))
	d := standby.deploy(shop, site("")) // waits, because there is no Mesos
	require.Equal(t, api.DeployInProgress, d.State)
	ended := make(chan api.DeployState, 1)
	go func() {
		var last api.DeployState
		for d, err := range standby.FollowDeploy(ctx, shop, 1) {
			if err != nil {
				t.Error(err)
				break
			}
			last = d.State
		}
		ended <- last
	}()
	p := standby.do("POST", "/v1/jobs/"+shop+"/deploys", `{"spec": `+site(`"command": "./new"`)+`}`).
		problem(http.StatusConflict)
	require.EqualValues(t, 1, p.Deploy.Number)
	list, err := standby.Endpoints(ctx, shop)
	require.NoError(t, err)
	require.Empty(t, list.Endpoints)
	_, err = standby.CancelDeploy(ctx, shop, 1, "", client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, api.DeployCancelled, <-ended)
}

// PUT accepts the same word as POST, and its older form.
func TestPut_ReplacesADeployInProgress(t *testing.T) {
	bubble.Run(t, testPut_ReplacesADeployInProgress)
}
func testPut_ReplacesADeployInProgress(t *testing.T) {
	w := begin(t)
	w.mesos.setStuck(true)
	w.put(shop, site(`"env": {"V": "1"}`))
	w.do("PUT", "/v1/jobs/"+shop, site(`"env": {"V": "2"}`)).problem(http.StatusConflict)
	a := w.do("PUT", "/v1/jobs/"+shop+"?replace=true", site(`"env": {"V": "2"}`))
	require.Equal(t, http.StatusOK, a.status, a.body)
	job, err := w.Job(ctx, shop)
	require.NoError(t, err)
	require.EqualValues(t, 2, job.LatestDeploy.Number)
}

func TestRollback_RepeatedSucceedsForAnHour(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const job, spec = "web/prod/site", `{"kind":"service","ready":{"after":0},` + work
		w := begin(t)
		for i, version := range []string{"good", "bad"} {
			w.put(job, spec+`,"env":{"V":"`+version+`"}}`)
			w.awaitDeployEnd(job, uint32(i+1), api.DeploySucceeded)
		}
		require.NotContains(t, w.do("POST", "/v1/jobs/"+job+"/rollback", `{}`).body, "warnings")
		w.awaitDeployEnd(job, 3, api.DeploySucceeded)
		again, err := w.Rollback(ctx, job, api.RollbackRequest{}, client.WriteOptions{})
		require.NoError(t, err)
		require.False(t, again.Changed)
		require.Equal(t, api.OutcomeSucceeded, again.Outcome.State)
		bubble.Advance(time.Hour)
		require.Contains(t, w.do("POST", "/v1/jobs/"+job+"/rollback", `{}`).problem(http.StatusConflict).Detail,
			"deploy 3 has already rolled web/prod/site back to deploy 1")
	})
}
