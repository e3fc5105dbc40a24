package httpapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

const diagnosed = "web/prod/shop"

// requireDiagnosis checks that each part of a diagnosis is a sentence.
func requireDiagnosis(t require.TestingT, d api.Diagnosis) {
	for _, sentence := range []string{d.Cause, d.Consequence, d.NextStep} {
		require.Regexp(t, `^[^a-z].*[.?…]$`, sentence, "%+v", d)
	}
}

// diagnosis returns the only root cause among a job's problems. It checks that the job and its impact have the wanted
// health, and that the command of the next step works.
func (w *world) diagnosis(job string, health api.JobHealth) api.Diagnosis {
	w.Helper()
	merged := api.MergeByCause(w.attention(job))
	require.Len(w, merged, 1)
	summary := read[api.Summary](w, "/v1/summary")
	require.Equal(w, health, summary.Impacts[0].Health())
	require.Zero(w, summary.Impacts[0].MoreCauses)
	require.Equal(w, map[api.JobHealth]int{health: 1}, summary.Health)
	require.Equal(w, health, read[api.Job](w, "/v1/jobs/"+job).Health)
	require.Equal(w, health, read[api.Page[api.Job]](w, "/v1/jobs?workflow=none").Items[0].Health)
	d := merged[0].Diagnosis
	_, _, errs := w.runCLI("", strings.Fields(strings.ReplaceAll(d.Command, "'", ""))[1:]...)
	require.NotRegexp(w, "unknown|--help|not found|there is no (job|task|run|deploy)", errs, d.Command)
	return d
}

// fail ends a task with an executor's last update.
func (w *world) fail(task string, code int, message, reason string) {
	w.Helper()
	end := w.mesos.update(task, core.MesosFailed, &api.Report{Phase: api.PhaseEnd, Exited: code != 0, ExitCode: code})
	end.Message, end.Reason = message, reason
	w.deliver(end)
}

func TestDiagnosis_MistypedAttribute(t *testing.T) { bubble.Run(t, testDiagnosis_MistypedAttribute) }
func testDiagnosis_MistypedAttribute(t *testing.T) {
	w := begin(t)
	w.put(diagnosed, `{"kind":"service","constraints":["rak = r1"],`+work+`}`)
	want := api.Diagnosis{
		Cause:       "No agent has the attribute `rak`. Did you mean `rack`?",
		Consequence: "No instance is ready.",
		NextStep:    "Correct the attribute in the job file, and deploy again.",
		Command:     "perigee explain " + diagnosed,
	}
	bubble.Advance(2 * time.Minute)
	require.Equal(t, want, w.diagnosis(diagnosed, api.HealthDown), "while it is deploying")

	bubble.Advance(10 * time.Minute)
	want.Consequence = "Deploy 1 failed, and there is no earlier deploy to return to."
	require.Equal(t, want, w.diagnosis(diagnosed, api.HealthDown))
	job := read[api.Job](w, "/v1/jobs/"+diagnosed)
	require.Equal(t, want, job.LatestDeploy.Diagnosis)
	require.Equal(t, want.Cause, job.Pending[0].Headline())
	require.Contains(t, job.Attention[0].Message, "deploy 1 failed: no instance became ready within 10m: "+
		"instance 0 is pending: does not fit on the only agent: constraint (must meet rak = r1")
	require.Equal(t, want, w.recentEvents("deploy.failed")[0].Diagnosis.API())
	w.reportAttention(time.Minute)
	require.Equal(t, want, w.recentEvents("attention.raised")[0].Diagnosis.API())

	w = w.restart()
	require.Equal(t, want, read[api.Deploy](w, "/v1/jobs/"+diagnosed+"/deploys/1").Diagnosis, "after a failover")
}

func TestDiagnosis_FollowsAFailedDeploy(t *testing.T) {
	bubble.Run(t, testDiagnosis_FollowsAFailedDeploy)
}
func testDiagnosis_FollowsAFailedDeploy(t *testing.T) {
	w := begin(t)
	w.mustCLI("", "agent", "freeze", "host-1", "--reason", "repair")
	w.put(diagnosed, `{"kind":"service",`+work+`}`)
	bubble.Advance(11 * time.Minute)
	require.Equal(t, "All agents are frozen or drained.", w.diagnosis(diagnosed, api.HealthDown).Cause)

	w.mustCLI("", "agent", "activate", "host-1")
	bubble.Advance(time.Minute)
	d := w.attention(diagnosed)[0].Diagnosis
	require.Equal(t, "Deploy 1 failed, but all its instances have become ready since.", d.Cause)
	require.Equal(t, "perigee bounce "+diagnosed, d.Command)
	require.Equal(t, "All agents are frozen or drained.",
		read[api.Deploy](w, "/v1/jobs/"+diagnosed+"/deploys/1").Diagnosis.Cause, "the deploy keeps its own cause")

	_, err := w.Bounce(ctx, diagnosed, api.BounceRequest{}, client.WriteOptions{})
	require.NoError(t, err)
	bubble.Advance(time.Minute)
	require.Empty(t, w.attention(diagnosed), "the next step has cleared it")
}

func TestDiagnosis_FailedRollback(t *testing.T) { bubble.Run(t, testDiagnosis_FailedRollback) }
func testDiagnosis_FailedRollback(t *testing.T) {
	w := begin(t)
	w.put(diagnosed, `{"kind":"service",`+work+`}`)
	bubble.Advance(time.Minute)
	w.put(diagnosed, `{"kind":"service","env":{"V":"bad"},`+
		`"update":{"strategy":"canary","steps":[{"instances":1,"manual":true}]},`+work+`}`)
	bubble.Advance(time.Minute)
	w.mustCLI("", "agent", "freeze", "host-1", "--reason", "repair")
	_, err := w.Rollback(ctx, diagnosed, api.RollbackRequest{}, client.WriteOptions{})
	require.NoError(t, err)
	bubble.Advance(11 * time.Minute)
	deploy := read[api.Deploy](w, "/v1/jobs/"+diagnosed+"/deploys/2")
	require.Equal(t, api.DeployFailed, deploy.State)
	problems := w.attention(diagnosed)
	i := slices.IndexFunc(problems, func(a api.Attention) bool { return a.Reason == api.AttentionDeployFailed })
	require.Equal(t, deploy.Diagnosis, problems[i].Diagnosis, "the unwanted version serves, which is no recovery")
	require.Equal(t, "perigee rollback "+diagnosed, deploy.Diagnosis.Command)

	w.mustCLI("", "agent", "activate", "host-1")
	w.mustCLI("", "rollback", diagnosed, "--yes")
	require.EqualValues(t, 1, read[api.Deploy](w, "/v1/jobs/"+diagnosed+"/deploys/3").Of)
	require.Empty(t, w.attention(diagnosed))
}

func TestDiagnosis_Placement(t *testing.T) {
	resources := func(cpus float64, memory string) string {
		return fmt.Sprintf(`"command":"x","resources":{"cpus":%v,"memory":%q}`, cpus, memory)
	}
	for name, c := range map[string]struct{ fields, cause string }{
		"value":   {`"constraints":["rack = r9"],` + work, "No agent meets the constraint `rack = r9`."},
		"no hint": {`"constraints":["has gpu_model"],` + work, "No agent has the attribute `gpu_model`."},
		"absent attribute that does no harm": {`"constraints":["lacks rak","rack = r9"],` + work,
			"No agent meets the constraints `lacks rak` and `rack = r9` together."},
		"memory": {resources(1, "20000GiB"), "No agent is large enough for a task with 20000GiB of memory."},
		"CPUs":   {resources(1024, "64MiB"), "No agent is large enough for a task with 1024 CPUs."},
		"two causes": {`"constraints":["rak = r1"],` + resources(1024, "64MiB"),
			"No agent has the attribute `rak`. Did you mean `rack`? No agent is large enough for a task with 1024 CPUs."},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				w := begin(t)
				w.put(diagnosed, `{"kind":"service",`+c.fields+`}`)
				bubble.Advance(2 * time.Minute)
				require.Equal(t, c.cause, w.diagnosis(diagnosed, api.HealthDown).Cause)
			})
		})
	}
}

func TestDiagnosis_AgentsDiffer(t *testing.T) { bubble.Run(t, testDiagnosis_AgentsDiffer) }
func testDiagnosis_AgentsDiffer(t *testing.T) {
	w := begin(t)
	w.deliver(core.Agents{Agents: []placement.Agent{
		{ID: "agent-1", Host: "host-1", Active: true, Total: big},
		{ID: "agent-2", Host: "host-2", Active: true, Total: placement.Amounts{CPUs: 4000, Memory: 32, Disk: 9000}},
	}})
	w.put(diagnosed, `{"kind":"service","constraints":["host = host-2"],`+work+`}`)
	bubble.Advance(2 * time.Minute)
	require.Equal(t, "No agent can take the task: some do not meet the job's constraints, "+
		"and some have too little free memory.", w.diagnosis(diagnosed, api.HealthDown).Cause)
}

func TestDiagnosis_Quota(t *testing.T) { bubble.Run(t, testDiagnosis_Quota) }
func testDiagnosis_Quota(t *testing.T) {
	const job = "ci/prod/test"
	w := begin(t)
	w.put(job, batch)
	w.mustCLI("", "quota", "set", "ci", "--production", "cpus=0.1")
	_, err := w.StartRuns(ctx, job, []api.NewRun{{}, {}}, client.WriteOptions{})
	require.NoError(t, err)
	bubble.Advance(time.Minute)
	require.Equal(t, api.Diagnosis{
		Cause:       "The quota of team ci in production has no room for the task.",
		Consequence: "Tasks stay pending.",
		NextStep:    "Wait for other runs to end, or ask an operator to raise the quota.",
		Command:     "perigee quota show ci",
	}, read[api.Job](w, "/v1/jobs/"+job).Pending[0].Diagnosis)
}

func TestDiagnosis_CrashLoop(t *testing.T) { bubble.Run(t, testDiagnosis_CrashLoop) }
func testDiagnosis_CrashLoop(t *testing.T) {
	const cause = `The command exited with status 3: "error: no database".`
	w := begin(t)
	w.put(diagnosed, `{"kind":"service","ready":{"after":"5m"},"update":{"retries":0},`+work+`}`)
	var task string
	for i := range 5 {
		bubble.Advance(time.Minute / 2)
		task = w.awaitRunning(diagnosed, 1)[0].ID
		w.crash(task, fmt.Sprintf("2026/01/02 03:04:0%d error: no database", i))
	}
	require.Equal(t, api.Diagnosis{
		Cause: cause,
		Consequence: "Tasks keep failing, and restart after a growing delay. " +
			"Deploy 1 failed, and there is no earlier deploy to return to.",
		NextStep: "Read the task's output, and fix the error.",
		Command:  "perigee logs " + task,
	}, w.diagnosis(diagnosed, api.HealthDown))
	require.Equal(t, 1, read[api.Summary](w, "/v1/summary").Impacts[0].More)
	require.Equal(t, cause, w.recentEvents("job.failing")[0].Diagnosis.Cause)
}

// crashRepeatedly deploys a service whose first deploy fails in a crash loop.
func (w *world) crashRepeatedly(times int) {
	w.Helper()
	w.put(diagnosed, `{"kind":"service","ready":{"after":"35s"},"update":{"retries":0},`+work+`}`)
	for range times {
		bubble.Advance(20 * time.Second)
		w.crash(w.awaitRunning(diagnosed, 1)[0].ID, "no database")
	}
}

func TestDiagnosis_StalledCrashLoop(t *testing.T) { bubble.Run(t, testDiagnosis_StalledCrashLoop) }
func testDiagnosis_StalledCrashLoop(t *testing.T) {
	w := begin(t)
	w.crashRepeatedly(3)
	w.mustCLI("", "agent", "freeze", "host-1", "--reason", "repair")
	bubble.Advance(2 * time.Minute)
	d := w.diagnosis(diagnosed, api.HealthDown)
	require.Equal(t, "All agents are frozen or drained.", d.Cause)
	require.Contains(t, d.Consequence, "Instances that have crashed repeatedly cannot restart.")
}

func TestDiagnosis_RecoveringCrashLoop(t *testing.T) {
	bubble.Run(t, testDiagnosis_RecoveringCrashLoop)
}
func testDiagnosis_RecoveringCrashLoop(t *testing.T) {
	w := begin(t)
	w.crashRepeatedly(3)
	bubble.Advance(time.Minute)
	require.Equal(t, `The command exited with status 3: "no database".`,
		w.diagnosis(diagnosed, api.HealthDegraded).Cause, "it is too early to say that nothing needs a repair")
	bubble.Advance(2 * time.Minute)
	require.Equal(t, "Deploy 1 failed, but all its instances have become ready since.",
		w.diagnosis(diagnosed, api.HealthFailedChange).Cause)
}

func TestDiagnosis_InstancesDiffer(t *testing.T) { bubble.Run(t, testDiagnosis_InstancesDiffer) }
func testDiagnosis_InstancesDiffer(t *testing.T) {
	w := begin(t)
	w.put(diagnosed, `{"kind":"service","instances":2,"ready":{"after":"0s"},`+work+`}`)
	tasks := w.awaitRunning(diagnosed, 2)
	w.crash(tasks[0].ID, "no database")
	w.crash(tasks[1].ID, "no cache")
	require.Equal(t, `There are several causes. The command exited with status 3: "no cache". `+
		`The command exited with status 3: "no database".`, w.diagnosis(diagnosed, api.HealthDown).Cause)
}

func TestDiagnosis_Rollback(t *testing.T) {
	for name, c := range map[string]struct {
		code                   int
		message, reason, cause string
	}{
		"out of memory": {137, "ran out of memory; killed by the kernel's OOM killer", "CONTAINER_LIMITATION_MEMORY",
			"The task ran out of memory at its limit of 64MiB."},
		"signal": {139, "killed by SIGSEGV after 2s", "", "The command was killed by SIGSEGV."},
		"no command": {127, "exited with status 127 (command not found) after 2ms; its last line on stderr: sh: x: not found",
			"", `The command exited with status 127 (command not found): "sh: x: not found".`},
		"health check": {143, "unhealthy: 3 checks in a row failed, last: GET http://127.0.0.1:31100/ok: connection refused",
			"", "The health check fails: GET /ok: connection refused."},
		"setup": {0, "setup step 1 of 1 (make): exited with status 2", "",
			"The task failed: setup step 1 of 1 (make): exited with status 2."},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				w := beginWithConfig(t, new(memory.Storage), core.Config{FinishedKeep: 1})
				w.fail(w.deploySecond("rollback"), c.code, c.message, c.reason)
				bubble.Advance(time.Hour)
				w.awaitDeployEnd(diagnosed, 2, api.DeployRolledBack)
				d := w.diagnosis(diagnosed, api.HealthFailedChange)
				require.Equal(t, c.cause, d.Cause)
				require.Equal(t, "Deploy 2 was rolled back.", d.Consequence)
				require.Equal(t, "perigee deploy show web/prod/shop 2", d.Command, "the task has expired")
			})
		})
	}
}

// deploySecond deploys a working version and then another, and returns that one's task, which is not ready yet.
func (w *world) deploySecond(onFailure string) string {
	w.Helper()
	const spec = `{"kind":"service","command":%q,"resources":{"cpus":0.1,"memory":"64MiB"},"ready":{"after":"5s"},
		"update":{"retries":0,"on_failure":%q}}`
	w.put(diagnosed, fmt.Sprintf(spec, "old", onFailure))
	bubble.Advance(time.Minute)
	require.Equal(w, api.HealthRunning, read[api.Job](w, "/v1/jobs/"+diagnosed).Health)
	w.put(diagnosed, fmt.Sprintf(spec, "new", onFailure))
	require.Equal(w, api.HealthDeploying, read[api.Job](w, "/v1/jobs/"+diagnosed).Health)
	for _, task := range w.awaitRunning(diagnosed, 2) {
		if task.Deploy == 2 {
			return task.ID
		}
	}
	require.Fail(w, "deploy 2 has no task")
	return ""
}

func TestDiagnosis_PausedDeploy(t *testing.T) { bubble.Run(t, testDiagnosis_PausedDeploy) }
func testDiagnosis_PausedDeploy(t *testing.T) {
	w := begin(t)
	w.crash(w.deploySecond("pause"), "no database")
	d := w.diagnosis(diagnosed, api.HealthFailedChange)
	require.Equal(t, `The command exited with status 3: "no database".`, d.Cause)
	require.Equal(t, "Deploy 2 is paused until somebody resumes it or rolls it back.", d.Consequence)
	require.Equal(t, d, read[api.Deploy](w, "/v1/jobs/"+diagnosed+"/deploys/2").Diagnosis)

	w.do("POST", "/v1/jobs/"+diagnosed+"/deploys/2/resume", "")
	require.Zero(t, read[api.Deploy](w, "/v1/jobs/"+diagnosed+"/deploys/2").Diagnosis)
}

func TestDiagnosis_Readiness(t *testing.T) { bubble.Run(t, testDiagnosis_Readiness) }
func testDiagnosis_Readiness(t *testing.T) {
	w := begin(t)
	w.put(diagnosed, `{"kind":"service","instances":2,"ports":["http"],"ready":{"tcp":{"port":"http"}},`+work+`}`)
	for _, task := range w.awaitRunning(diagnosed, 2) {
		update := w.mesos.update(task.ID, core.MesosRunning, &api.Report{Phase: api.PhaseRun, ReadyFailures: 15,
			ReadyCheck: fmt.Sprintf("connect to 127.0.0.1:3100%d: connection refused", *task.Instance)})
		update.UUID, update.Healthy = fmt.Append(update.UUID, "checked"), new(false)
		w.deliver(update)
	}
	bubble.Advance(11 * time.Minute)
	d := w.diagnosis(diagnosed, api.HealthDown)
	require.Equal(t, "The readiness check fails: connect: connection refused.", d.Cause)
	require.Equal(t, "2 tasks are not ready. Deploy 1 failed, and there is no earlier deploy to return to.", d.Consequence)
}

func TestDiagnosis_Sidecar(t *testing.T) { bubble.Run(t, testDiagnosis_Sidecar) }
func testDiagnosis_Sidecar(t *testing.T) {
	w := begin(t)
	w.put(diagnosed, `{"kind":"service","ready":{"after":"0s"},"sidecars":[{"name":"proxy","command":"x"}],`+work+`}`)
	task := w.awaitRunning(diagnosed, 1)[0].ID
	update := w.mesos.update(task, core.MesosRunning, &api.Report{Processes: []api.Process{{
		Name: "proxy", State: api.ProcessRestarting, Restarts: 4, ExitCode: new(2),
		Message: "exited with status 2 after 3ms; its last line on stderr: bad config",
	}}})
	update.UUID = fmt.Append(update.UUID, "sidecar")
	w.deliver(update)
	require.Equal(t, api.Diagnosis{
		Cause:       "Sidecar `proxy` exited with status 2: \"bad config\".",
		Consequence: "The task runs without a working sidecar.",
		NextStep:    "Read the sidecar's output, and fix the error.",
		Command:     "perigee logs " + task + " --process proxy",
	}, w.diagnosis(diagnosed, api.HealthDegraded))
}

func TestDiagnosis_Runs(t *testing.T) { bubble.Run(t, testDiagnosis_Runs) }
func testDiagnosis_Runs(t *testing.T) {
	const job = "ci/prod/test"
	w := begin(t)
	w.put(job, batch)
	started, err := w.StartRuns(ctx, job, []api.NewRun{{Retries: new(0)}}, client.WriteOptions{})
	require.NoError(t, err)
	task := w.awaitRunning(job, 1)[0].ID
	w.crash(task, "no input")
	want := api.Diagnosis{
		Cause:       `The command exited with status 3: "no input".`,
		Consequence: "Run `" + started.Runs[0] + "` failed.",
		NextStep:    "Read the task's output, and fix the error.",
		Command:     "perigee logs " + task,
	}
	require.Equal(t, want, w.diagnosis(job, api.HealthFailedRun))
	require.Equal(t, want, w.recentEvents("run.failed")[0].Diagnosis.API())

	w.runOnce(job, 0)
	_, err = w.StartRuns(ctx, job, []api.NewRun{{Group: "red", Retries: new(0)}}, client.WriteOptions{})
	require.NoError(t, err)
	w.crash(w.awaitRunning(job, 1)[0].ID, "no input")
	require.Equal(t, api.Diagnosis{Cause: want.Cause, Consequence: "1 run of `red` failed.",
		NextStep: "Fix the failed runs, and rerun them.",
		Command:  "perigee run list ci/prod/test --state failed --group='red'",
	}, w.diagnosis(job, api.HealthFailedRun))
}

func TestDiagnosis_WorkflowTask(t *testing.T) { bubble.Run(t, testDiagnosis_WorkflowTask) }
func testDiagnosis_WorkflowTask(t *testing.T) {
	const job = "data/prod/etl"
	w := begin(t)
	w.put(job, `{"kind":"workflow","tasks":{"load":{`+work+`}}}`)
	_, err := w.StartRuns(ctx, job, []api.NewRun{{}}, client.WriteOptions{})
	require.NoError(t, err)
	w.crash(w.awaitRunning(job+"--load", 1)[0].ID, "no table")
	const cause = "In task `load`, the command exited with status 3: \"no table\"."
	require.Equal(t, cause, w.diagnosis(job, api.HealthFailedRun).Cause)
	failures := w.recentEvents("run.failed")
	ofWorkflow := slices.IndexFunc(failures, func(e *record.Event) bool { return e.Job == job })
	require.Equal(t, cause, failures[ofWorkflow].Diagnosis.GetCause())
}

func TestDiagnosis_DeployGroup(t *testing.T) { bubble.Run(t, testDiagnosis_DeployGroup) }
func testDiagnosis_DeployGroup(t *testing.T) {
	w := begin(t)
	w.do("POST", "/v1/deploy-groups",
		`{"specs":[{"job":"`+diagnosed+`","kind":"service","constraints":["rak = r1"],`+work+`}]}`)
	bubble.Advance(11 * time.Minute)
	problem := read[api.Summary](w, "/v1/summary").Attention[0]
	require.NotEmpty(t, problem.DeployGroup)
	require.Equal(t, "In `web/prod/shop`, no agent has the attribute `rak`. Did you mean `rack`?", problem.Headline())
	requireDiagnosis(t, problem.Diagnosis)
}
