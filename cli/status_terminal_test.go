package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/layout"
)

// onTerminal runs a command on a terminal of 80x24, and returns its output with and without colors.
func onTerminal(t *testing.T, r *fakeAPI, args ...string) (code int, text, colored string) {
	t.Helper()
	const endMark = "<end>"
	p := openPTY(t)
	code = <-p.run(r, args...)
	fmt.Fprint(p.slave, endMark)
	p.await(endMark)
	colored = strings.ReplaceAll(strings.TrimSuffix(p.text(), endMark), "\r\n", "\n")
	return code, ansiEscape().ReplaceAllString(colored, ""), colored
}

func requireFitsWidth(t *testing.T, text string) {
	t.Helper()
	for line := range strings.SplitSeq(text, "\n") {
		require.LessOrEqual(t, layout.Width(line), 80, text)
	}
	require.NotContains(t, text, "…")
}

func requireInSight(t *testing.T, text string) {
	t.Helper()
	requireFitsWidth(t, text)
	require.LessOrEqual(t, strings.Count(text, "\n"), 22, text)
}

// unwrapped returns text on one line.
func unwrapped(text string) string { return strings.Join(strings.Fields(text), " ") }

const crash = "exited with status 1 after 161ms; its last line on stderr: no such table: prices"

func crashProblem(job, cause string) api.Attention {
	return api.Attention{Job: job, Reason: api.AttentionTasksFailing, Message: "2 tasks keep failing: " + crash,
		Diagnosis: api.Diagnosis{Cause: cause, Consequence: "No instance is ready.",
			NextStep: "Read the output of the task.", Command: "perigee logs " + job}}
}

// clusterWithProblems has a number of jobs, of which the first are down, one for each cause.
func clusterWithProblems(t *testing.T, total int, causes ...string) *fakeAPI {
	var jobs []api.Job
	summary := api.Summary{ImpactCounts: []api.ImpactCount{{Level: api.ImpactDown, Total: len(causes)}}}
	for i := range total {
		j := api.Job{Job: fmt.Sprint("payments/production/checkout-", i), Kind: api.KindService, Instances: 2,
			Status: "running", Health: api.HealthRunning,
			LatestDeploy: &api.Deploy{Number: 1234, State: api.DeployRolledBack}}
		if i < len(causes) {
			j.Status, j.Health = "deploying", api.HealthDown
			j.Attention = []api.Attention{crashProblem(j.Job, causes[i])}
			summary.Impacts = append(summary.Impacts, api.Impact{Level: api.ImpactDown, Wanted: 2, Cause: j.Attention[0]})
		}
		jobs = append(jobs, j)
	}
	return newFakeAPI(t, map[string]any{
		"GET /v1/jobs": api.Page[api.Job]{Items: jobs}, "GET /v1/agents": api.Page[api.Agent]{},
		"GET /readyz": api.Readiness{Ready: true}, "GET /v1/summary": summary,
	})
}

func distinctCauses(n int) (causes []string) {
	for i := range n {
		causes = append(causes, fmt.Sprintf("No agent has the attribute `rak%d`. Did you mean `rack`?", i))
	}
	return causes
}

func TestStatusOnTerminal_KeepsProblemsInSight(t *testing.T) {
	t.Parallel()
	causes := distinctCauses(8)
	for _, jobs := range []int{39, 1800} {
		_, text, _ := onTerminal(t, clusterWithProblems(t, jobs, causes...), "status")
		requireInSight(t, text)
		for _, cause := range causes {
			require.Equal(t, 1, strings.Count(unwrapped(text), cause), text)
		}
		require.Contains(t, text, fmt.Sprintf("%d jobs: 8 down, %d running. `perigee job list`", jobs, jobs-8))
	}

	r := clusterWithProblems(t, 39, distinctCauses(30)...)
	_, text, _ := onTerminal(t, r, "status")
	requireInSight(t, text)
	require.Contains(t, text, fmt.Sprintf("and %d more: `perigee status -o wide`", 30-strings.Count(text, "`rak")))
	for _, args := range [][]string{{"status", "-o", "wide"}, {"status", "--cluster", "-o", "wide"}} {
		_, text, _ = onTerminal(t, r, args...)
		requireFitsWidth(t, text)
		require.Equal(t, 30, strings.Count(text, "$ perigee logs"))
	}
}

func TestStatusOnTerminal_ShowsASharedCauseOnceAndWhole(t *testing.T) {
	t.Parallel()
	cause := "The command exits with status 1: " + strings.Repeat("very ", 30) + "long error."
	_, text, colored := onTerminal(t, clusterWithProblems(t, 4, cause, cause, cause), "status")
	requireInSight(t, text)
	require.Contains(t, unwrapped(text), "checkout-1 and 1 more down "+cause+
		" No instance is ready. Read the output of the task. $ perigee logs payments/production/checkout-0 JOB")
	require.Equal(t, 1, strings.Count(text, "long error"))
	require.Regexp(t, `checkout-0 +service +\x1b\[31mdown\x1b`, colored)
	require.Regexp(t, `checkout-3 +service +\x1b\[32mrunning\x1b`, colored)
}

func TestJobList_ShowsHealthAndCauseOnATerminal(t *testing.T) {
	t.Parallel()
	cause := distinctCauses(1)[0]
	r := clusterWithProblems(t, 2, cause)
	_, text, _ := onTerminal(t, r, "job", "list", "--state", "down")
	requireFitsWidth(t, text)
	require.Regexp(t, `KIND +HEALTH.*\n.*checkout-0 +service +down `, text)
	require.Contains(t, unwrapped(text), cause)
	require.NotContains(t, text, "checkout-1")
}

func TestStatus_GivesAPipeTheSameWordsInFull(t *testing.T) {
	t.Parallel()
	_, shown, _ := onTerminal(t, clusterWithProblems(t, 1, "It crashes."), "job", "list")
	_, piped, _ := clusterWithProblems(t, 1, "It crashes.").run("job", "list")
	require.Contains(t, piped, "down")
	// The narrow terminal has the note below its row, without a heading.
	require.Equal(t, strings.Fields(shown), strings.Fields(strings.Replace(piped, layout.NoteColumn, "", 1)))

	long := strings.Repeat("very ", 40) + "long."
	_, out, _ := clusterWithProblems(t, 39, long).run("status")
	require.Contains(t, out, long+"\n", "nothing is wrapped or cut")
	require.Regexp(t, `JOB +KIND +HEALTH +TASKS +DEPLOY +NOTE\n\S+checkout-0 +service +down +0/2 ready`, out)
	require.Contains(t, out, "checkout-38")
	require.NotContains(t, out, "\x1b")
}

func TestStatusOnTerminal_LeadsWithTheCauseOfAJob(t *testing.T) {
	t.Parallel()
	const job, cause = "payments/production/checkout", "The command exits with status 1: no such table: prices."
	crashing := crashProblem(job, cause)
	failedDeploy := crashing
	failedDeploy.Message, failedDeploy.Diagnosis.Consequence = "deploy 2 failed: "+crash, "Deploy 2 has failed."
	var tasks []api.Task
	for _, message := range []string{"exited with status 137", crash, strings.Replace(crash, "161ms", "1.2s", 1)} {
		tasks = append(tasks, api.Task{ID: "7bz5-00000n", Job: job, Instance: new(99), State: "failed",
			Message: message, EndedAt: new(time.Now())})
	}
	for i := range 100 {
		tasks = append(tasks, api.Task{ID: "7bz5-00001n", Job: job, Instance: new(i), State: "running", Ready: i < 99,
			Host: "agent-17.example.com", Ports: map[string]uint32{"http": 31000, "admin": 31001}})
	}
	r := newFakeAPI(t, map[string]any{
		"GET /v1/jobs/" + job + "/tasks": api.Page[api.Task]{Items: tasks},
		"GET /v1/jobs/" + job: api.Job{Job: job, Kind: api.KindService, Status: "failing", Deploy: 2,
			Health: api.HealthDegraded, Attention: []api.Attention{crashing, failedDeploy},
			LatestDeploy: &api.Deploy{Number: 2, State: api.DeployFailed, EndedAt: new(time.Now()),
				Reason: "instance 99: " + crash, Diagnosis: failedDeploy.Diagnosis}},
	})
	_, text, colored := onTerminal(t, r, "status", job)
	requireInSight(t, text)
	require.Contains(t, colored, "service, \x1b[33mdegraded\x1b")
	require.Contains(t, unwrapped(text), "0/0 ready "+cause+" No instance is ready. Deploy 2 has failed. Read the")
	require.Equal(t, 1, strings.Count(text, "prices"), text)
	require.Regexp(t, `INSTANCE .*\n99 `, text, "the instance that is not ready")
	require.Contains(t, text, "more: `perigee task list "+job+"`")

	_, text, _ = onTerminal(t, r, "status", job, "-o", "wide")
	require.Equal(t, 100, strings.Count(text, "7bz5-00001n"))
	require.Contains(t, unwrapped(text), "exited with status 137", "another error")
}

func TestDeploy_EndsWithTheCauseOfItsFailure(t *testing.T) {
	t.Parallel()
	d := endedDeploy(api.DeployRolledBack, "instance 0 failed 3 times: "+crash)
	d.Diagnosis = crashProblem(d.Job, "The command exits with status 1: no such table: prices.").Diagnosis
	path := fmt.Sprintf("GET /v1/jobs/%s/deploys/%d", d.Job, d.Number)
	r := newFakeAPI(t, map[string]any{path: d, path + "/events": []*api.Deploy{d}})
	args := []string{"deploy", "show", d.Job, fmt.Sprint(d.Number), "--watch"}

	code, text, _ := onTerminal(t, r, args...)
	require.Equal(t, exit.RolledBack, code, text)
	require.Contains(t, text, `error: The command exits with status 1: no such table: prices.
  No instance is ready. Read the output of the task.
  $ perigee logs `+d.Job+"\n")
	require.Equal(t, 1, strings.Count(text, "prices"), text)

	code, _, errs := r.run(args...)
	require.Equal(t, exit.RolledBack, code)
	require.Equal(t, strings.TrimSpace(text[strings.Index(text, "error:"):]), strings.TrimSpace(errs))
}

func TestStatusOnTerminal_LeadsWithTheCauseOfAPendingTask(t *testing.T) {
	t.Parallel()
	const job, cause = "web/devel/shop", "No agent has the attribute `rak`."
	j := api.Job{Job: job, Kind: api.KindService, Health: api.HealthWaiting, Pending: []api.PendingReason{
		{Tasks: 1, Summary: "fits on none of 3 agents", Diagnosis: api.Diagnosis{Cause: cause}},
	}}
	r := newFakeAPI(t, map[string]any{"GET /v1/jobs/" + job: j, "GET /v1/jobs/" + job + "/tasks": api.Page[api.Task]{}})
	for _, command := range []string{"status", "job list"} {
		_, text, _ := onTerminal(t, r, append(strings.Fields(command), job)...)
		require.Contains(t, text, cause)
		require.NotContains(t, text, "fits on none")
	}
}

func TestStatusOnTerminal_CountsTheOtherProblemsOfJobsThatShareACause(t *testing.T) {
	t.Parallel()
	var summary api.Summary
	for _, job := range []string{"web/prod/a", "web/prod/b"} {
		summary.Impacts = append(summary.Impacts,
			api.Impact{Level: api.ImpactDown, Cause: crashProblem(job, "It crashes."), More: 2, MoreCauses: 1})
	}
	r := newFakeAPI(t, map[string]any{
		"GET /v1/jobs": api.Page[api.Job]{}, "GET /v1/agents": api.Page[api.Agent]{},
		"GET /readyz": api.Readiness{Ready: true}, "GET /v1/summary": summary,
	})
	_, text, _ := onTerminal(t, r, "status")
	require.Contains(t, unwrapped(text), "web/prod/b down, and 2 other problems It crashes.")
}

func TestShownErrors_IgnoreOnlyTheAddressesOfChecks(t *testing.T) {
	t.Parallel()
	shown := new(shownErrors)
	for _, text := range []string{
		"dial tcp 10.0.0.1:5432: connection refused", "dial tcp 10.0.0.2:6379: connection refused",
		"GET http://127.0.0.1:31000/ok: status 500", "connect to 127.0.0.1:31000: connection refused",
	} {
		require.Equal(t, text, shown.once(text))
	}
	require.True(t, shown.has("GET http://127.0.0.1:31001/ok: status 500"))
	require.Equal(t, seeAbove, shown.once("connect to 127.0.0.1:31001: connection refused"))
}

func TestStatusOnTerminal_NamesEachConsequenceOfASharedCause(t *testing.T) {
	t.Parallel()
	a, b := crashProblem("web/prod/a", "It crashes."), crashProblem("web/prod/b", "It crashes.")
	a.Diagnosis.Consequence, b.Diagnosis.Consequence = "Deploy 2 was rolled back.", "Deploy 7 is paused."
	summary := api.Summary{Impacts: []api.Impact{
		{Level: api.ImpactFailedChange, Cause: a}, {Level: api.ImpactFailedChange, Cause: b},
	}}
	r := newFakeAPI(t, map[string]any{
		"GET /v1/jobs": api.Page[api.Job]{}, "GET /v1/agents": api.Page[api.Agent]{},
		"GET /readyz": api.Readiness{Ready: true}, "GET /v1/summary": summary,
	})
	_, text, _ := onTerminal(t, r, "status")
	require.Equal(t, 1, strings.Count(text, "It crashes."))
	require.Contains(t, unwrapped(text), "web/prod/a: Deploy 2 was rolled back. web/prod/b: Deploy 7 is paused.")
}
