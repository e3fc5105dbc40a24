package httpapi_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

const replicaJob = "data/prod/replica"

// beginWithTeardown deploys a workflow with a setup and its teardown.
func beginWithTeardown(t *testing.T) *world {
	w := begin(t)
	w.features()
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
		w.features()
		const tasks = `{"kind": "workflow", "tasks": {"create": {` + work + `},
			"clean": {"needs": ["create"], "when": "ended", ` + work + `}`
		require.Contains(t, w.plan(replicaJob, tasks+`}}`).Warnings, "clean: a task with `when: ended` does not run "+
			"after a cancel. If it cleans up, make it a teardown: replace `when` with `undoes: [TASK]`")
		require.Empty(t, w.plan(replicaJob, tasks+`, "drop": {"undoes": ["create"], `+work+`}}}`).Warnings)
	})
}
