package httpapi_test

import (
	"fmt"
	"maps"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

// attention returns the problems of the only job that may have any, and checks that all readers agree on them.
func (w *world) attention(job string) []api.Attention {
	w.Helper()
	all := read[api.Job](w, "/v1/jobs/"+job).Attention
	require.Equal(w, all, read[api.Summary](w, "/v1/summary").Attention)
	require.Len(w, read[api.Page[api.Job]](w, "/v1/jobs?attention=true&workflow=none").Items, min(len(all), 1))
	for _, a := range all {
		requireDiagnosis(w, a.Diagnosis)
	}
	return all
}

func TestAttention_BuildOutlivesItsRuns(t *testing.T) {
	bubble.Run(t, testAttention_BuildOutlivesItsRuns)
}
func testAttention_BuildOutlivesItsRuns(t *testing.T) {
	const job = "ci/prod/test"
	w := beginWithConfig(t, new(memory.Storage), core.Config{FinishedKeep: 2})
	w.put(job, batch)
	start := func(group string, n int) []string {
		var runs []api.NewRun
		for i := range n {
			runs = append(runs, api.NewRun{
				Group: group, Retries: new(0), Parameters: map[string]string{"n": fmt.Sprint(i)},
			})
		}
		started, err := w.StartRuns(ctx, job, runs, client.WriteOptions{})
		require.NoError(t, err)
		w.awaitRunning(job, n)
		return started.Runs
	}
	red := start("red", 4)
	w.end(w.taskOf(job, red[0]), 1)
	group, err := w.RunGroup(ctx, job, "red")
	require.NoError(t, err)
	require.Len(t, group.Failures, 1)
	require.Equal(t, red[0], group.Failures[0].ID)
	for _, run := range red[1:] {
		w.end(w.taskOf(job, run), 0)
	}
	require.Nil(t, w.engine.View().Run(job, red[0]))
	require.Contains(t, w.attention(job)[0].Message, "1 run of red failed: n=0")
	require.Equal(t, "failed", read[api.Job](w, "/v1/jobs/"+job).Status)
	groups, err := w.RunGroups(ctx, job)
	require.NoError(t, err)
	require.Equal(t, api.RunCounts{Total: 4, Succeeded: 3, Failed: 1}, groups.Items[0].Runs)

	green := start("green", 2)
	w.end(w.taskOf(job, green[0]), 0)
	require.Len(t, w.attention(job), 1, "one passing test is not a passing build")
	w.end(w.taskOf(job, green[1]), 0)
	require.Empty(t, w.attention(job))
	require.Equal(t, "succeeded", read[api.Job](w, "/v1/jobs/"+job).Status)
}

func TestAttention_Workflow(t *testing.T) { bubble.Run(t, testAttention_Workflow) }
func testAttention_Workflow(t *testing.T) {
	const job = "data/prod/etl"
	w := begin(t, withHistory)
	w.put(job, fmt.Sprintf(`{"kind":"workflow","schedule":{"cron":"0 %d * * *"},
		"tasks":{"load":{"command":"./load","resources":{"cpus":0.1,"memory":"64MiB"}}}}`, (time.Now().UTC().Hour()+12)%24))
	finish := func(run string, code int) {
		w.end(w.awaitRunning(job+"--load", 1)[0].ID, code)
		require.True(t, w.engine.View().Run(job, run).State.Terminal(), "the run ends")
	}
	started, err := w.StartRuns(ctx, job, []api.NewRun{{}}, client.WriteOptions{})
	require.NoError(t, err)
	finish(started.Runs[0], 1)
	failed := w.attention(job)
	require.Len(t, failed, 1)
	require.Equal(t, started.Runs[0], failed[0].Run)
	require.Regexp(t, `run failed \(\d{4}-\d\d-\d\d\): load`, failed[0].Message)

	old := api.Backfill{From: time.Now().AddDate(0, 0, -9), To: time.Now().AddDate(0, 0, -7)}
	filled, err := w.Backfill(ctx, job, old, client.WriteOptions{})
	require.NoError(t, err)
	require.NotEmpty(t, filled.Runs)
	for _, run := range filled.Runs {
		finish(run, 0)
	}
	require.Equal(t, failed, w.attention(job), "an older interval does not make up for the newest")

	_, err = w.Rerun(ctx, job, api.Rerun{Runs: started.Runs}, client.WriteOptions{})
	require.NoError(t, err)
	w.end(w.awaitRunning(job+"--load", 1)[0].ID, 0)
	require.EqualValues(t, "succeeded", read[api.Job](w, "/v1/jobs/"+job).Status, "the rerun succeeds")
	require.Empty(t, w.attention(job))

	w.awaitHistory()
	deploys := read[api.HistoryPage[api.Deploy]](w, "/v1/history/deploys?workflow=none").Items
	require.Len(t, deploys, 1)
	require.Equal(t, job, deploys[0].Job)
}

func TestAttention_Sidecar(t *testing.T) { bubble.Run(t, testAttention_Sidecar) }
func testAttention_Sidecar(t *testing.T) {
	const job = "web/prod/shop"
	w := begin(t)
	w.put(job, `{"kind":"service","command":"./serve","resources":{"cpus":0.1,"memory":"64MiB"},
		"sidecars":[{"name":"shipper","command":"./ship"}]}`)
	task := w.awaitRunning(job, 1)[0].ID
	shipper := api.Process{Name: "shipper", Message: "no route"}
	report := func(state api.ProcessState, restarts, code int) []api.Attention {
		before := w.engine.View().Task(task).GetProcesses()
		shipper.State, shipper.Restarts, shipper.ExitCode = state, restarts, &code
		all := []api.Process{shipper}
		update := w.mesos.update(task, core.MesosRunning, &api.Report{Processes: all})
		update.UUID = fmt.Append(update.UUID, restarts)
		w.deliver(update)
		require.NotEqual(t, before, w.engine.View().Task(task).GetProcesses(), "the report is recorded")
		return w.attention(job)
	}
	require.Empty(t, report(api.ProcessRestarting, 0, 1), "a single crash")
	require.Empty(t, report(api.ProcessRestarting, 3, 0), "periodic work")
	require.Equal(t, []api.Attention{{Reason: api.AttentionSidecarFailing, Job: job, Task: task,
		Message: "sidecar shipper is crash-looping (4 restarts): no route", Diagnosis: api.Diagnosis{
			Cause: "Sidecar `shipper` exited with status 1.", Consequence: "The task runs without a working sidecar.",
			NextStep: "Read the sidecar's output, and fix the error.", Command: "perigee logs " + task + " --process shipper",
		}}}, report(api.ProcessRestarting, 4, 1))
	require.Empty(t, report(api.ProcessRunning, 5, 1), "an older executor does not count failures")

	shipper.Failures = 6
	betweenCrashes := report(api.ProcessRunning, 6, 1)
	require.Len(t, betweenCrashes, 1)
	require.Equal(t, "sidecar shipper is crash-looping (6 restarts): no route", betweenCrashes[0].Message)
	shipper.Recovered = true
	require.Empty(t, report(api.ProcessRunning, 7, 1))
}

func TestAttention_IsLimitedAndRespectsAccess(t *testing.T) {
	bubble.Run(t, testAttention_IsLimitedAndRespectsAccess)
}
func testAttention_IsLimitedAndRespectsAccess(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	admin := w.token("admin", "*")
	require.Equal(t, http.StatusCreated, w.do("PUT", "/v1/jobs/alpha/prod/load", batch, admin).status)
	require.Empty(t, read[api.Summary](w, "/v1/summary", admin).Attention)
	owners := []core.Owner{{Kind: api.QuarantineJob, Name: "alpha/prod/load"}}
	for i := range 101 {
		owners = append(owners, core.Owner{Kind: api.QuarantineRepository, Name: fmt.Sprint("ops", i)})
	}
	for _, o := range owners {
		w.execute(core.Request{Op: core.Quarantine{Owner: o, Reason: "it failed"}})
	}
	for header, want := range map[string][2]int{admin: {100, 2}, w.token("viewer", "alpha"): {1, 0},
		w.token("admin", "alpha", "devel"): {}, w.token("admin", "beta"): {}} {
		s := read[api.Summary](w, "/v1/summary", header)
		require.Equal(t, want, [2]int{len(s.Attention), s.AttentionOmitted})
	}
}

func TestAttention_Repository(t *testing.T) { bubble.Run(t, testAttention_Repository) }
func testAttention_Repository(t *testing.T) {
	w := begin(t, withRepository)
	repo := w.options.Repositories.(maskedRepositories)
	check := func() []api.Attention {
		require.NoError(t, repo.Check(ctx, "web-jobs"), "it is checked")
		all := read[api.Summary](w, "/v1/summary").Attention
		require.Equal(t, map[string]int{"web-jobs": len(all)}, maps.Collect(w.server.RepositoryProblems))
		return all
	}
	repo.gitRepo.Commit("Forget the command", map[string]string{
		"jobs/manual.yaml": "job: web/docs/manual\nkind: service\n",
	})
	all := check()
	require.Len(t, all, 1)
	require.Equal(t, "repository web-jobs", all[0].Subject())
	require.Contains(t, all[0].Message, "manual.yaml")
	repo.commit()
	require.Empty(t, check())
}

func TestAttention_FailedDeploy(t *testing.T) { bubble.Run(t, testAttention_FailedDeploy) }
func testAttention_FailedDeploy(t *testing.T) {
	const job = "web/prod/shop"
	const spec = `{"kind":"service","command":"./serve","resources":{"cpus":0.1,"memory":"64MiB"},
		"update":{"retries":0},"ready":{"after":"%s"}}`
	w := begin(t)
	w.put(job, fmt.Sprintf(spec, "5m"))
	w.end(w.awaitRunning(job, 1)[0].ID, 1)
	require.Contains(t, w.attention(job)[0].Message, "deploy 1 failed: instance 0")
	w.put(job, fmt.Sprintf(spec, "0s"))
	require.Empty(t, w.attention(job))
}
