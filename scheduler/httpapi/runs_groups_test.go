package httpapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// A build follows its runs as one, repeats those that failed, and cancels the rest. Names of groups are any text.
func TestRunGroup_IsFollowedAsOne(t *testing.T) { bubble.Run(t, testRunGroup_IsFollowedAsOne) }
func testRunGroup_IsFollowedAsOne(t *testing.T) {
	const job, build = "ci/prod/test", "feature/log in ü #812"
	w := begin(t, withHistory)
	w.put(job, batch)
	started, err := w.StartRuns(ctx, job, []api.NewRun{
		{Group: build, Parameters: map[string]string{"n": "1"}},
		{Group: build, Parameters: map[string]string{"n": "2"}}, {Group: "another"},
	}, client.WriteOptions{})
	require.NoError(t, err)
	w.awaitRunning(job, 3)
	group, err := w.RunGroup(ctx, job, build)
	require.NoError(t, err)
	require.Equal(t, api.RunCounts{Total: 2, Running: 2}, group.Runs)
	require.Nil(t, group.EndedAt)

	steps := []func(){
		func() { w.end(w.taskOf(job, started.Runs[0]), 0) },
		func() { // its retries fail, too
			for range 3 {
				w.eventually("it runs", func() bool {
					task := w.engine.View().Task(w.taskOf(job, started.Runs[1]))
					return task.GetState().String() == "TASK_STATE_RUNNING"
				})
				w.end(w.taskOf(job, started.Runs[1]), 1)
			}
		},
	}
	var ended []string
	var last api.RunCounts
	for g, err := range w.FollowRunGroup(ctx, job, build) {
		require.NoError(t, err)
		for _, r := range g.Ended {
			ended = append(ended, r.Parameters["n"]+" "+r.State)
		}
		last = g.Runs
		if len(steps) > 0 && g.Runs.Finished() == 2-len(steps) {
			steps[0]()
			steps = steps[1:]
		}
	}
	require.Equal(t, []string{"1 succeeded", "2 failed"}, ended)
	require.Equal(t, api.RunCounts{Total: 2, Succeeded: 1, Failed: 1}, last)

	second, err := w.StartRuns(ctx, job, []api.NewRun{{RerunOf: started.Runs[1]}}, client.WriteOptions{})
	require.NoError(t, err)
	group, err = w.RunGroup(ctx, job, build)
	require.NoError(t, err)
	require.Equal(t, api.RunCounts{Total: 2, Succeeded: 1}, api.RunCounts{Total: group.Runs.Total,
		Succeeded: group.Runs.Succeeded}, "the new run counts, the failed one no longer")
	run, err := w.Run(ctx, job, second.Runs[0])
	require.NoError(t, err)
	require.Equal(t, "2", run.Parameters["n"])
	require.Equal(t, started.Runs[1], run.RerunOf)

	cancelled, err := w.CancelRuns(ctx, job, api.CancelRuns{Group: build, Reason: "superseded"}, client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, second.Runs, cancelled.Runs)
	for g, err := range w.FollowRunGroup(ctx, job, build) {
		require.NoError(t, err)
		last = g.Runs
	}
	require.Equal(t, api.RunCounts{Total: 2, Succeeded: 1, Cancelled: 1}, last)
	other, err := w.RunGroup(ctx, job, "another")
	require.NoError(t, err)
	require.Equal(t, 1, other.Runs.Running, "a run of another group was cancelled")
	none, err := w.CancelRuns(ctx, job, api.CancelRuns{Group: build}, client.WriteOptions{})
	require.NoError(t, err)
	require.False(t, none.Changed)

	all, err := w.RunGroups(ctx, job)
	require.NoError(t, err)
	require.Len(t, all.Items, 2)

	// A group outlives its job.
	w.execute(core.Request{Actor: "test", Op: core.RemoveJob{Job: job}})
	require.Nil(t, w.engine.View().Job(job), "the job is gone")
	w.awaitHistory()
	group, err = w.RunGroup(ctx, job, build)
	require.NoError(t, err)
	require.Equal(t, last, group.Runs)
}

// taskOf returns the ID of a run's latest task.
func (w *world) taskOf(job, run string) string { return w.engine.View().Run(job, run).Task }

// cancelRun cancels a run and waits for its end, which for a launched run comes only with Mesos's update.
func (w *world) cancelRun(job, run string) {
	w.Helper()
	_, err := w.CancelRun(ctx, job, run, client.WriteOptions{})
	require.NoError(w, err)
	require.True(w, w.engine.View().Run(job, run).State.Terminal(), "the run has ended")
}

func TestRunGroup_BadInput(t *testing.T) { bubble.Run(t, testRunGroup_BadInput) }
func testRunGroup_BadInput(t *testing.T) {
	w := begin(t)
	const job = "ci/prod/test"
	w.put(job, batch)
	started, err := w.StartRuns(ctx, job, []api.NewRun{{}}, client.WriteOptions{})
	require.NoError(t, err)
	run := started.Runs[0]
	for _, tt := range []struct {
		method, path, body string
		status             int
		wantText           string
	}{
		{"GET", "/run-groups?group=none", "", http.StatusNotFound, `has no runs in group "none"`},
		{"GET", "/run-groups/events?group=none", "", http.StatusNotFound, `has no runs in group "none"`},
		{"GET", "/run-groups/events", "", http.StatusUnprocessableEntity, "group"},
		{"POST", "/run-groups/cancel", `{}`, http.StatusUnprocessableEntity, "name the group"},
		{"POST", "/run-groups/rerun", `{}`, http.StatusUnprocessableEntity, "name the group"},
		{"POST", "/run-groups/rerun", `{"group":"none"}`, http.StatusNotFound, `has no runs in group "none"`},
		{"POST", "/runs", `{"runs":[{}],"again":true,"skip_repeated":true}`, http.StatusUnprocessableEntity,
			"contradicts skip_repeated"},
		{"POST", "/runs", `{"runs":[{"rerun_of":"none"}]}`, http.StatusUnprocessableEntity,
			"is not a run of ci/prod/test"},
		{"POST", "/runs", `{"runs":[{"rerun_of":"` + run + `"}]}`, http.StatusUnprocessableEntity, "has not ended yet"},
	} {
		p := w.do(tt.method, "/v1/jobs/"+job+tt.path, tt.body).problem(tt.status)
		require.Contains(t, p.Error(), tt.wantText, tt.path)
	}
	require.Len(t, read[api.Page[api.Run]](w, "/v1/jobs/"+job+"/runs").Items, 1, "a rejected run started")
}

// A rerun uses the deploy that the original run was started with. When that deploy is gone, another one can be named.
func TestRunGroup_IsRepeatedOnADeploy(t *testing.T) {
	bubble.Run(t, testRunGroup_IsRepeatedOnADeploy)
}
func testRunGroup_IsRepeatedOnADeploy(t *testing.T) {
	const job, build = "ci/prod/test", "build-1"
	w := begin(t, withHistory)
	version := func(n int) {
		w.put(job, strings.Replace(batch, "{", fmt.Sprintf(`{"labels": {"version": "%d"},`, n), 1))
	}
	version(1)
	started, err := w.StartRuns(ctx, job, []api.NewRun{{Group: build, Deploy: 1}}, client.WriteOptions{})
	require.NoError(t, err)
	w.cancelRun(job, started.Runs[0])
	version(2)
	second, err := w.repeatFailures(job, api.RerunGroup{Group: build})
	require.NoError(t, err)
	require.Len(t, second, 1)
	require.EqualValues(t, 1, w.engine.View().Run(job, second[0]).Deploy)
	w.cancelRun(job, second[0])

	w.eventually("deploy 1 is gone", func() bool { // there is always a newer one
		version(int(w.engine.View().Job(job).Deploy) + 1)
		w.awaitHistory()
		return w.engine.View().Deploy(job, 1) == nil
	})
	_, err = w.repeatFailures(job, api.RerunGroup{Group: build})
	require.ErrorContains(t, err, "was started with deploy 1, which is no longer kept")
	newest := w.engine.View().Job(job).Deploy
	second, err = w.repeatFailures(job, api.RerunGroup{Group: build, Deploy: newest})
	require.NoError(t, err)
	require.Len(t, second, 1)
	require.Equal(t, newest, w.engine.View().Run(job, second[0]).Deploy)
}

// repeatFailures returns the reruns that a request for a group's failures starts.
func (w *world) repeatFailures(job string, r api.RerunGroup) ([]string, error) {
	result, err := w.RerunGroup(ctx, job, r, client.WriteOptions{})
	if err != nil {
		return nil, err
	}
	return result.Runs, nil
}

func (w *world) requireRunCounts(job, group string, want api.RunCounts) {
	w.Helper()
	g, err := w.RunGroup(ctx, job, group)
	require.NoError(w, err)
	require.Equal(w, want, g.Runs, group)
}
