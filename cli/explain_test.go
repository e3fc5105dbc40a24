package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// TestExplain_ManyTasksThatStart checks that only a few of many starting tasks are explained, those with
// earlier failures first.
func TestExplain_ManyTasksThatStart(t *testing.T) {
	t.Parallel()
	const job, path = "etl/prod/burst", "/v1/jobs/etl/prod/burst"
	var tasks []api.Task
	for n := range 300 {
		tasks = append(tasks, api.Task{
			ID: fmt.Sprintf("t-%d", n), Job: job, Run: fmt.Sprintf("r-%d", n), State: "launching", Host: "host-1",
		})
	}
	ended := time.Now()
	tasks = append(tasks, api.Task{
		ID: "old", Job: job, Run: "r-299", State: "failed", Message: "exited with status 2", EndedAt: &ended,
	})
	responses := map[string]any{
		"GET " + path: api.Job{
			Job: job, Kind: api.KindBatch, State: "running", Tasks: api.Counts{Starting: 300},
		},
		"GET " + path + "/tasks": api.Page[api.Task]{Items: tasks},
		"GET " + path + "/runs":  api.Page[api.Run]{},
	}
	code, out, errs := newFakeAPI(t, responses).run("explain", job)
	require.Zero(t, code, errs)
	require.Equal(t, maxTasksExplained, strings.Count(out, "its executor has not responded yet"), out)
	require.Regexp(t, `^.*\netl/prod/burst/r-299 is not ready: .*\n  .* ago task old failed: exited with status 2\n`,
		out)
	require.Contains(t, out, "290 more are not ready: `perigee task list etl/prod/burst` lists them.\n")
}

// A crash-looping instance may wait for an agent between attempts; that must not hide its failure.
func TestExplain_FailedAndWaitsForAnAgent(t *testing.T) {
	t.Parallel()
	const job, path = "web/prod/shop", "/v1/jobs/web/prod/shop"
	instance, ended := 0, time.Now()
	code, out, errs := newFakeAPI(t, map[string]any{
		"GET " + path: api.Job{Job: job, Kind: api.KindService, State: "running", Tasks: api.Counts{Pending: 1},
			Pending: []api.PendingReason{{Deploy: 1, Tasks: 1, Summary: "fits on none of 3 agents"}}},
		"GET " + path + "/tasks": api.Page[api.Task]{Items: []api.Task{
			{
				ID:       "t-1",
				Job:      job,
				Instance: &instance,
				State:    "failed",
				Message:  "exited with status 127",
				EndedAt:  &ended,
			},
			{ID: "t-2", Job: job, Instance: &instance, State: "pending"}}},
	}).run("explain", job)
	require.Zero(t, code, errs)
	require.Contains(t, out, "fits on none of 3 agents")
	require.Regexp(t,
		`web/prod/shop/0 is pending after a failure\.\n  .* ago task t-1 failed: exited with status 127\n`, out)
}

// An instance that has run for long enough waits for its load balancer.
func TestExplain_WaitsForItsLoadBalancer(t *testing.T) {
	t.Parallel()
	const job, path = "web/prod/shop", "/v1/jobs/web/prod/shop"
	for running, want := range map[time.Duration]string{
		time.Second: "not reached ready.after", time.Minute: "its load balancer has not confirmed it yet",
	} {
		instance, since := 0, time.Now().Add(-running)
		code, out, errs := newFakeAPI(t, map[string]any{
			"GET " + path: api.Job{Job: job, Kind: api.KindService, State: "running",
				Spec: &api.Spec{
					Job:      job,
					Kind:     api.KindService,
					Ports:    []string{"http"},
					Balancer: &api.Balancer{Groups: []string{"main"}, Path: "/"},
				}},
			"GET " + path + "/tasks": api.Page[api.Task]{
				Items: []api.Task{{ID: "t", Job: job, Instance: &instance, State: "running", RunningAt: &since}},
			},
		}).run("explain", job)
		require.Zero(t, code, errs)
		require.Contains(t, out, want)
	}
}

// TestAgents_WhyNoNewTasks checks that an agent that gets no tasks does not look idle.
func TestAgents_WhyNoNewTasks(t *testing.T) {
	t.Parallel()
	responses := map[string]any{
		"GET /v1/agents": api.Page[api.Agent]{
			Items: []api.Agent{{ID: "a-1", Host: "host-1", Barred: "drained"}, {ID: "a-2", Host: "host-2"}},
		},
	}
	code, out, errs := newFakeAPI(t, responses).run("agent", "list")
	require.Zero(t, code, errs)
	require.Regexp(t, `host-1 .* a-1 +no new tasks: drained\n`, out)
	require.Regexp(t, `host-2 .* a-2 +-\n`, out)
}

// TestExplain_LossesAreNoFailures checks that a task that was drained, or lost with its agent, is not called a
// failure of its job.
func TestExplain_LossesAreNoFailures(t *testing.T) {
	t.Parallel()
	const job = "web/prod/shop"
	ended := time.Now().Add(-time.Minute)
	task := func(instance int, state, message string) api.Task {
		return api.Task{
			ID: "t-" + state, Job: job, Instance: &instance, State: state, Message: message, EndedAt: &ended,
		}
	}
	responses := map[string]any{
		"GET /v1/jobs/" + job: api.Job{Job: job, Kind: api.KindService, State: "running"},
		"GET /v1/jobs/" + job + "/tasks": api.Page[api.Task]{Items: []api.Task{
			task(0, "lost", "its agent is being drained"), task(1, "killed", "its agent is being drained"),
			task(2, "failed", "exited with status 3")}},
	}
	for _, command := range []string{"explain", "status"} {
		code, out, errs := newFakeAPI(t, responses).run(command, job)
		require.Zero(t, code, errs)
		require.Contains(t, out, "exited with status 3")
		require.NotContains(t, out, "drained")
	}
}

// Status shows a job's image, and whether an instance is still waiting for it.
func TestStatus_OfAJobInAnImage(t *testing.T) {
	t.Parallel()
	const job, path, image = "web/prod/shop", "/v1/jobs/web/prod/shop", "registry.example.com/shop:7@sha256:"
	instance := 0
	r := newFakeAPI(t, map[string]any{
		"GET " + path: api.Job{Job: job, Kind: api.KindService, State: "running", Tasks: api.Counts{Starting: 1},
			Spec: &api.Spec{Job: job, Image: image + strings.Repeat("7", 64)}},
		"GET " + path + "/tasks": api.Page[api.Task]{
			Items: []api.Task{{ID: "t-1", Job: job, Instance: &instance, State: "launching", Host: "a1"}},
		},
	})
	code, out, errs := r.run("status", job)
	require.Zero(t, code, errs)
	require.Contains(t, out, "\nimage "+image+"777777777777…\n")
	code, out, errs = r.run("explain", job)
	require.Zero(t, code, errs)
	require.Contains(t, out, "first, the agent pulls the image if it does not have it")
}

func TestExplain_ServiceMissingFromMarathonsAPI(t *testing.T) {
	t.Parallel()
	const problem = "Marathon's API: it is not listed: web/devel does not own app /bank"
	r := newFakeAPI(t, map[string]any{
		"GET " + helloPath: api.Job{Job: "web/devel/hello", Kind: api.KindService, State: "running", Spec: &api.Spec{},
			Attention: []api.Attention{{Reason: api.AttentionUnlisted, Message: problem}}},
		"GET " + helloPath + "/tasks": api.Page[api.Task]{},
	})
	_, out, errs := r.run("explain", "web/devel/hello")
	require.Contains(t, out, problem, errs)
	require.NotContains(t, out, "No task is waiting or failing")
}

func TestExplain_NamesTheSidecarThatDelaysReadiness(t *testing.T) {
	t.Parallel()
	const job, path = "web/prod/site", "/v1/jobs/web/prod/site"
	task := api.Task{ID: "t-1", Job: job, Instance: new(0), State: "running", RunningAt: new(time.Now()),
		ReadyWait: "sidecar proxy has crashed once: exited with status 3"}
	code, out, errs := newFakeAPI(t, map[string]any{
		"GET " + path:            api.Job{Job: job, Kind: api.KindService, Instances: 1, Tasks: api.Counts{Running: 1}},
		"GET " + path + "/tasks": api.Page[api.Task]{Items: []api.Task{task}},
	}).run("explain", job)
	require.Zero(t, code, errs)
	require.Contains(t, out, "web/prod/site/0 is not ready: "+task.ReadyWait)
}

func TestExplain_BlamesNoOldFailureForADeadMachine(t *testing.T) {
	t.Parallel()
	const job, path = "web/prod/shop", "/v1/jobs/web/prod/shop"
	_, out, errs := newFakeAPI(t, map[string]any{
		"GET " + path: api.Job{Job: job, Kind: api.KindService, Tasks: api.Counts{Unreachable: 1}},
		"GET " + path + "/tasks": api.Page[api.Task]{Items: []api.Task{
			{ID: "t-1", Job: job, Instance: new(0), State: "failed", Message: "KeyError", EndedAt: new(time.Now())},
			{ID: "t-2", Job: job, Instance: new(0), State: "unreachable", Host: "agent17"}}},
	}).run("explain", job)
	require.Contains(t, out, "agent17", errs)
	require.NotContains(t, out, "KeyError")
}

func TestExplain_AdvisesABounceForAReplacementInBackoff(t *testing.T) {
	t.Parallel()
	const job, path = "web/prod/shop", "/v1/jobs/web/prod/shop"
	_, out, errs := newFakeAPI(t, map[string]any{
		"GET " + path: api.Job{Job: job, Kind: api.KindService},
		"GET " + path + "/tasks": api.Page[api.Task]{Items: []api.Task{
			{ID: "t-1", Job: job, Instance: new(0), State: "running", Ready: true},
			{ID: "t-2", Job: job, Instance: new(0), State: "failed", EndedAt: new(time.Now())},
			{ID: "t-3", Job: job, Instance: new(0), State: "pending", NotBefore: new(time.Now().Add(time.Hour))}}},
	}).run("explain", job)
	require.Contains(t, out, "`perigee bounce web/prod/shop` skips the backoff", errs)
}
