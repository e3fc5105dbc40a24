package httpapi_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
)

const replicaJob = "data/prod/replica"

// beginWithTeardown deploys a workflow with a setup and its teardown.
func beginWithTeardown(t *testing.T) *world {
	w := begin(t)
	w.put(replicaJob, `{"kind": "workflow", "tasks": {"create": {`+work+`}, "drop": {"undoes": ["create"], `+work+`}}}`)
	return w
}

func (w *world) startReplicaRun() string {
	started, err := w.StartRuns(ctx, replicaJob, []api.NewRun{{}}, client.WriteOptions{})
	require.NoError(w, err)
	return started.Runs[0]
}

func (w *world) endReplicaTask(name string, code int) {
	w.Helper()
	w.end(w.awaitRunning(replicaJob+"--"+name, 1)[0].ID, code)
}

func (w *world) runWithTeardown(code int) (run string) {
	run = w.startReplicaRun()
	w.endReplicaTask("create", 0)
	w.endReplicaTask("drop", code)
	return run
}

func TestTeardown_NeedsAttentionUntilItIsRepaired(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginWithTeardown(t)
		run := w.runWithTeardown(1)
		w.runWithTeardown(0)
		problems := w.attention(replicaJob)
		require.Len(t, problems, 1, "a later success removes no resources of this run")
		require.Equal(t, []any{api.AttentionTeardownFailed, run, "drop"},
			[]any{problems[0].Reason, problems[0].Run, problems[0].Teardown})
		require.Contains(t, problems[0].Message, "resources may remain: teardown drop failed")
		require.Contains(t, w.mustCLI("", "status"), "perigee workflow show "+replicaJob+"/"+run)
		require.Contains(t, w.mustCLI("", "workflow", "show", replicaJob+"/"+run),
			"perigee workflow rerun "+replicaJob+"/"+run+" --task drop")

		w.mustCLI("", "workflow", "rerun", replicaJob+"/"+run, "--task", "drop")
		w.endReplicaTask("drop", 0)
		require.Empty(t, w.attention(replicaJob))
	})
}

func TestTeardown_ThatIsRenamedByItsRepairStillRuns(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginWithTeardown(t)
		run := w.runWithTeardown(1)
		w.put(replicaJob, `{"kind": "workflow", "tasks": {"create": {`+work+`},
			"remove": {"undoes": ["create"], `+work+`}}}`)
		_, _, stderr := w.runCLI("", "workflow", "rerun", replicaJob+"/"+run)
		require.Empty(t, stderr)
		w.endReplicaTask("remove", 0)
		require.Empty(t, w.attention(replicaJob))
	})
}

func TestTeardown_SaysThatItWaitsForASecret(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const reason = api.CredentialWaitPrefix + "secrets: data/database was removed"
		w := beginWithTeardown(t)
		run := w.startReplicaRun()
		create := w.awaitRunning(replicaJob+"--create", 1)[0].ID
		w.mesos.setStuck(true)
		w.end(create, 0)
		drop := read[api.Page[api.Task]](w, "/v1/tasks?job="+replicaJob+"--drop").Items[0].ID
		update := w.mesos.update(drop, core.MesosStarting, nil)
		update.UUID, update.Message = []byte("waits"), reason
		w.deliver(update)
		require.Regexp(t, `drop +running .*`+reason, w.mustCLI("", "workflow", "show", replicaJob+"/"+run))
		require.Contains(t, w.mustCLI("", "status", replicaJob), "drop of run "+run+": "+reason)

		_, err := w.RemoveJob(ctx, replicaJob, client.WriteOptions{})
		require.NoError(t, err)
		bubble.Advance(time.Minute)
		require.Contains(t, w.attention(replicaJob)[0].Message, reason, "the removal waits for it")
	})
}

func TestTeardown_ThatFailsDuringARemovalHoldsIt(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginWithTeardown(t)
		earlier := w.runWithTeardown(1)
		run := w.startReplicaRun()
		w.endReplicaTask("create", 0)
		removal, err := w.RemoveJob(ctx, replicaJob, client.WriteOptions{})
		require.NoError(t, err)
		require.Contains(t, removal.Warnings, "resources may remain, since a teardown has failed: drop in run "+earlier)

		w.endReplicaTask("drop", 1)
		problems := w.attention(replicaJob)
		require.Len(t, problems, 1)
		require.Contains(t, problems[0].Message, "the removal waits until you mark the teardown")
		require.Equal(t, []string{"attention.raised teardown_failed"}, w.reportAttention(time.Minute))

		w = w.restart()
		w.mustCLI("", "workflow", "mark", replicaJob+"/"+run, "drop")
		require.Equal(t, http.StatusNotFound, w.do("GET", "/v1/jobs/"+replicaJob, "").status)
		require.Len(t, w.recentEvents("attention.resolved"), 1)
	})
}

func TestTeardown_WaitsInACancelledRun(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginWithTeardown(t)
		run := w.startReplicaRun()
		w.awaitRunning(replicaJob+"--create", 1)
		_, _, stderr := w.runCLI("", "workflow", "cancel", replicaJob+"/"+run)
		require.Contains(t, stderr, "the run ends after the teardown drop")
		require.NotContains(t, w.tasksByState(replicaJob, run)["cancelled"], "drop")
	})
}

func TestTeardown_IsSuggestedByPlan(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		const tasks = `{"kind": "workflow", "tasks": {"create": {` + work + `},
			"clean": {"needs": ["create"], "when": "ended", ` + work + `}`
		require.Contains(t, w.plan(replicaJob, tasks+`}}`).Warnings, "clean: a task with `when: ended` does not run "+
			"after a cancel. If it cleans up, make it a teardown: replace `when` with `undoes: [TASK]`")
		require.Empty(t, w.plan(replicaJob, tasks+`, "drop": {"undoes": ["create"], `+work+`}}}`).Warnings)
		require.Contains(t, w.plan(replicaJob, `{"kind": "workflow", "tasks": {"create": {"retries": 1, `+work+`},
			"drop": {"undoes": ["create"], "parameters": {"id": {"from": "create.id"}}, `+work+`}}}`).Warnings[0],
			"drop: if create is retried, this teardown gets the values of only one attempt")
	})
}

func TestTeardown_RunsOnlyInItsWorkflow(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginWithTeardown(t)
		w.put("data/prod/drop", batch)
		w.put("data/prod/shared", `{"kind": "workflow", "tasks": {"create": {`+work+`},
			"drop": {"undoes": ["create"], "run": "data/prod/drop"}}}`)
		_, _, stderr := w.runCLI("", "run", replicaJob+"--drop")
		require.Contains(t, stderr, "`perigee workflow rerun "+replicaJob+"/RUN --task drop` repeats it")
		_, _, stderr = w.runCLI("", "run", replicaJob+"--create")
		require.Contains(t, stderr, "no teardown follows it")

		w.mustCLI("", "run", "data/prod/shared")
		w.end(w.awaitRunning("data/prod/shared--create", 1)[0].ID, 0)
		drop := w.awaitRunning("data/prod/drop", 1)[0]
		w.end(drop.ID, 0)
		_, _, stderr = w.runCLI("", "rerun", "data/prod/drop/"+drop.Run)
		require.Contains(t, stderr, "is a teardown, which runs only as part of its workflow")
	})
}

func TestTeardown_ThatIsStoppedAloneNeedsAttention(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginWithTeardown(t)
		w.startReplicaRun()
		w.endReplicaTask("create", 0)
		drop := w.awaitRunning(replicaJob+"--drop", 1)[0]
		w.mustCLI("", "cancel", drop.Job+"/"+drop.Run, "--skip-teardowns")
		w.deliver(w.mesos.update(drop.ID, core.MesosKilled, nil))
		require.Equal(t, api.AttentionTeardownFailed, w.attention(replicaJob)[0].Reason)
	})
}

func TestTeardown_IsNamedByAPause(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginWithTeardown(t)
		w.startReplicaRun()
		_, _, stderr := w.runCLI("", "pause", replicaJob)
		require.Contains(t, stderr, "the pause also holds the teardown drop")
	})
}

// The setup may create its resource after the teardown has found nothing to remove.
func TestTeardown_AfterASetupOnAnUnreachableAgentNeedsAttention(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginWithTeardown(t)
		run := replicaJob + "/" + w.startReplicaRun()
		create := w.awaitRunning(replicaJob+"--create", 1)[0].ID
		unreachable := w.mesos.update(create, core.MesosUnreachable, nil)
		unreachable.UUID, unreachable.Source = nil, core.SourceMaster
		w.deliver(unreachable)
		bubble.Advance(time.Hour)
		w.deliver(unreachable) // the response to a reconciliation
		require.Equal(t, "lost", read[api.Task](w, "/v1/tasks/"+create).State)
		w.endReplicaTask("create", 0)
		w.endReplicaTask("drop", 0)
		require.Contains(t, w.attention(replicaJob)[0].Message,
			"drop ran while create may still have been running on an unreachable agent")
		w.mustCLI("", "workflow", "mark", run, "drop")
		require.Empty(t, w.attention(replicaJob))
	})
}

func TestTeardown_ShowPrintsOnlyCommandsThatAreAccepted(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginWithTeardown(t)
		repaired, stranded := replicaJob+"/"+w.runWithTeardown(1), replicaJob+"/"+w.runWithTeardown(1)
		w.mustCLI("", "workflow", "rerun", repaired, "--task", "drop")
		require.NotContains(t, w.mustCLI("", "workflow", "show", repaired), "may remain.", "its retry is running")
		w.endReplicaTask("drop", 0)
		require.NotContains(t, w.mustCLI("", "workflow", "show", repaired), "may remain.")

		w.put(replicaJob, `{"kind": "workflow", "tasks": {"create": {`+work+`}}}`)
		shown := w.mustCLI("", "workflow", "show", stranded)
		require.NotContains(t, shown, "perigee workflow rerun", "the workflow no longer has the teardown")
		require.Contains(t, shown, "perigee workflow mark "+stranded+" drop")
		w.mustCLI("", "workflow", "mark", stranded, "drop")
		require.NotContains(t, w.mustCLI("", "workflow", "show", stranded), "may remain.")
	})
}
