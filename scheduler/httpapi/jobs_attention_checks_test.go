package httpapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

func TestAttention_Checks(t *testing.T) { bubble.Run(t, testAttention_Checks) }
func testAttention_Checks(t *testing.T) {
	const job = "web/prod/shop"
	w := begin(t)
	w.put(job, `{"kind":"service","command":"./serve","resources":{"cpus":0.1,"memory":"64MiB"},
		"ready":{"tcp":{"port":8081}}}`)
	task := w.awaitRunning(job, 1)[0]
	report := func(failures int, check string) []api.Attention {
		update := w.mesos.update(task.ID, core.MesosRunning,
			&api.Report{Phase: api.PhaseRun, ReadyFailures: failures, ReadyCheck: check})
		update.UUID, update.Healthy = fmt.Append(update.UUID, failures), new(failures == 0)
		w.deliver(update)
		return w.attention(job)
	}
	require.Empty(t, report(14, "refused"), "it is starting")
	require.Equal(t, []api.Attention{{Reason: api.AttentionCheckFailing, Job: job, Task: task.ID,
		Message: "task " + task.ID + ": its readiness check fails (at least 15 times in a row): refused",
		Diagnosis: api.Diagnosis{Cause: "The readiness check fails: refused.", Consequence: "1 task is not ready.",
			NextStep: "Read the task's output, and fix the program or its readiness check.",
			Command:  "perigee logs " + task.ID}}},
		report(15, "refused"))
	require.Empty(t, report(0, ""))
	require.Len(t, report(1, "refused"), 1, "it has been ready")
	require.Equal(t, api.Counts{Running: 1, Unready: 1}, read[api.Job](w, "/v1/jobs/"+job).Tasks)
}

func TestJob_DisconnectedAgent(t *testing.T) { bubble.Run(t, testJob_DisconnectedAgent) }
func testJob_DisconnectedAgent(t *testing.T) {
	const job = "web/prod/shop"
	w := begin(t)
	w.put(job, `{"kind":"service","command":"./serve","resources":{"cpus":0.1,"memory":"64MiB"},"ready":{"after":0}}`)
	task := w.awaitRunning(job, 1)[0]
	for _, want := range []api.Counts{{Running: 1, Unconfirmed: 1}, {Running: 1, Ready: 1}} {
		w.deliver(core.Agents{Agents: []placement.Agent{{ID: task.Agent, Host: task.Host, Active: want.Ready > 0}}})
		bubble.Advance(time.Second)
		require.Equal(t, want, read[api.Job](w, "/v1/jobs/"+job).Tasks)
	}
}

func TestJob_NeverReady(t *testing.T) { bubble.Run(t, testJob_NeverReady) }
func testJob_NeverReady(t *testing.T) {
	const job = "web/prod/shop"
	const spec = `{"kind":"service","ready":{"command":"true"},"update":{"deadline":"10s"},` + work
	w := begin(t)
	w.put(job, spec+`,"instances":2}`)
	for _, task := range w.awaitRunning(job, 2) {
		report := &api.Report{Phase: api.PhaseRun}
		if *task.Instance == 0 {
			report.ReadyFailures, report.ReadyCheck = 3, "refused"
		}
		update := w.mesos.update(task.ID, core.MesosRunning, report)
		update.UUID, update.Healthy = fmt.Append(update.UUID, "checked"), new(report.ReadyCheck == "")
		w.deliver(update)
	}
	bubble.Advance(time.Minute)
	w.awaitDeployEnd(job, 1, api.DeployFailed)
	require.Equal(t, "failing", read[api.Job](w, "/v1/jobs/"+job).Status)
}
