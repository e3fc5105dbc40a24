package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestStatus_NotesTheWaitForSecrets(t *testing.T) {
	task := &api.Task{State: "starting", Attempt: 2, Message: "waits for its secrets: unknown authority"}
	require.Equal(t, task.Message, liveTaskNote(new(output), task))
}

func TestExplain_NamesFailingCredentials(t *testing.T) {
	problem := api.Attention{Reason: api.AttentionExecutorUnsupported, Message: "task 1 has an older executor"}
	job := &api.Job{Attention: []api.Attention{problem}}
	require.Equal(t, []string{"Its task 1 has an older executor."}, jobProblems(job))
}

func TestStatus_BeginsWithTheImpact(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{
		"GET /v1/jobs": api.Page[api.Job]{}, "GET /v1/agents": api.Page[api.Agent]{},
		"GET /readyz": api.Readiness{Ready: true},
		"GET /v1/summary": api.Summary{
			ImpactCounts: []api.ImpactCount{
				{Level: api.ImpactDown, Total: 1, Production: 1}, {Level: api.ImpactFailedChange, Total: 2},
			},
			Impacts: []api.Impact{
				{Level: api.ImpactDown, Wanted: 2, MoreCauses: 1, Cause: api.Attention{Job: "web/prod/shop", Message: "oom"}},
				{Level: api.ImpactFailedChange, Cause: api.Attention{Repository: "ops", Message: "bad file"}},
			},
		},
	})
	for _, args := range [][]string{{"status"}, {"status", "--cluster"}} {
		code, out, errs := r.run(args...)
		require.Zero(t, code, errs)
		require.Regexp(t, `web/prod/shop  down, 0/2 ready, and 1 other problem
  oom

repository ops  failed change
  bad file
and 1 more`, out)
	}
	_, out, _ := r.run("status")
	require.Regexp(t, `^1 down \(1 in production\), 2 with a failed change\n`, out)
}

func TestStatus_ShowsInstancesAndEachErrorOnce(t *testing.T) {
	t.Parallel()
	const job, message = "web/prod/shop", "fetch https://files.example.com/shop-7.tar.gz: 404 Not Found"
	cause := api.Diagnosis{Cause: message}
	failed := api.Task{Job: job, Instance: new(0), State: "failed", Message: message, EndedAt: new(time.Now())}
	code, out, errs := newFakeAPI(t, map[string]any{
		"GET /v1/jobs/" + job: api.Job{Job: job, Kind: api.KindService, State: "waiting",
			LatestDeploy: &api.Deploy{Number: 1, State: api.DeployFailed, Reason: "instance 0: " + message},
			Attention: []api.Attention{{Message: "1 task keeps failing: " + message, Diagnosis: cause},
				{Message: "deploy 1 failed: instance 0: " + message, Diagnosis: cause}}},
		"GET /v1/jobs/" + job + "/tasks": api.Page[api.Task]{Items: []api.Task{failed, failed, failed,
			{ID: "t-4", Job: job, Instance: new(0), State: "running", Status: "failing", Restarts: 3,
				Host: "host-1", Ports: map[string]uint32{"http": 31000}}}},
	}).run("status", job)
	require.Zero(t, code, errs)
	require.Equal(t, 1, strings.Count(out, message), out)
	require.Regexp(t, `t-4 +failing +no +3 +host-1:31000`, out)
}

func TestStatus_ShowsAnOutageOfTheHistory(t *testing.T) {
	t.Parallel()
	code, out, errs := newFakeAPI(t, map[string]any{
		"GET /v1/jobs": api.Page[api.Job]{}, "GET /v1/agents": api.Page[api.Agent]{},
		"GET /readyz":     api.Readiness{Ready: true},
		"GET /v1/history": api.HistoryState{HistoryExtent: api.HistoryExtent{Problem: "connection refused"}},
	}).run("status")
	require.Zero(t, code, errs)
	require.Contains(t, out, "the history is unavailable: connection refused")
}

func TestStatus_NamesWhatIsLost(t *testing.T) {
	t.Parallel()
	_, out, errs := newFakeAPI(t, map[string]any{
		"GET /v1/jobs":   api.Page[api.Job]{},
		"GET /v1/agents": api.Page[api.Agent]{Items: []api.Agent{{Host: "a"}, {Host: "b", Barred: "no contact"}}},
		"GET /v1/schedulers": api.Page[api.Scheduler]{Items: []api.Scheduler{
			{Address: "s2:7300", Unreachable: "connection refused"},
		}},
	}).run("status")
	require.Contains(t, out, "1 of 2 agents in service", errs)
	require.Contains(t, out, "\nno new tasks on b: no contact\nscheduler s2:7300 is unreachable: connection refused\n")
}

func TestExplain_NamesANewSecret(t *testing.T) {
	t.Parallel()
	job := api.Job{Job: "web/devel/hello", Kind: api.KindService, Tasks: api.Counts{Pending: 1},
		SecretWait:   "version 3 of web/db is not deployed",
		LatestDeploy: &api.Deploy{Number: 2, State: api.DeploySucceeded, Message: "secret web/db, version 2"}}
	r := newFakeAPI(t, map[string]any{"GET " + helloPath: job, "GET " + helloPath + "/tasks": api.Page[api.Task]{}})
	for _, command := range []string{"status", "explain"} {
		_, out, errs := r.run(command, job.Job)
		require.Contains(t, out, job.LatestDeploy.Message, errs)
		require.Contains(t, out, job.SecretWait)
	}
}
