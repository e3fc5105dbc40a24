package httpapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// failBeforeCleanup runs create → export → publish → clean, of which export fails, and returns the run. cleanup has
// the fields that make clean run anyway, and choice is the workflow's after_cleanup.
func (w *world) failBeforeCleanup(cleanup string, choice api.AfterCleanup) string {
	w.put(replicaJob, fmt.Sprintf(`{"kind": "workflow", "after_cleanup": %q, "tasks": {"create": {%[2]s},
		"export": {"needs": ["create"], %[2]s}, "publish": {"needs": ["export"], %[2]s}, "clean": {%[3]s, %[2]s}}}`,
		choice, work, cleanup))
	run := w.startReplicaRun()
	w.endReplicaTask("create", 0)
	w.endReplicaTask("export", 1)
	w.endReplicaTask("clean", 0)
	return run
}

const (
	whenEnded = `"needs": ["publish"], "when": "ended"`
	undoes    = `"undoes": ["create"]`
)

func (w *world) planRerun(run string, choice api.AfterCleanup) api.Rerunning {
	w.Helper()
	request := api.Rerun{Runs: []string{run}, Plan: true, AfterCleanup: choice}
	plan, err := w.Rerun(ctx, replicaJob, request, client.WriteOptions{})
	require.NoError(w, err)
	return plan.Items[0]
}

// mustRefuse runs a command that has to fail, and returns its error.
func (w *world) mustRefuse(args ...string) string {
	w.Helper()
	code, _, stderr := w.runCLI("", args...)
	require.NotZero(w, code, "%v", args)
	return stderr
}

func TestRerun_AfterACleanupNeedsAChoice(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const refusal = "needs the results of create, but clean ran afterwards"
		w := begin(t)
		id := w.failBeforeCleanup(whenEnded, "")
		run := replicaJob + "/" + id
		require.Contains(t, w.mustRefuse("workflow", "rerun", run), refusal)
		require.Contains(t, w.mustRefuse("rerun", run), refusal)
		require.Contains(t, w.mustRefuse("workflow", "mark", run, "export"), refusal)
		require.Contains(t, w.mustRefuse("workflow", "rerun", run, "--after-cleanup", "both"), "keep or repeat")
		require.Len(t, read[api.Page[api.Run]](w, "/v1/jobs/"+replicaJob+"/runs").Items, 1)
		require.Equal(t, strings.Fields("create export publish clean"), w.planRerun(id, api.AfterCleanupRepeat).Tasks)

		w.mustCLI("", "rerun", run, "--after-cleanup", "keep", "--plan")
		w.mustCLI("", "rerun", run, "--after-cleanup", "keep")
		export := w.awaitRunning(replicaJob+"--export", 1)[0]
		w.mustCLI("", "cancel", replicaJob+"/"+w.engine.View().Run(export.Job, export.Run).Parent.Run)
		w.deliver(w.mesos.update(export.ID, core.MesosKilled, nil))
		require.Contains(t, w.mustRefuse("workflow", "rerun", run), refusal, "although clean did not run this time")
	})
}

func TestRerun_AfterACleanupFollowsTheWorkflowsChoice(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		run := w.failBeforeCleanup(whenEnded, api.AfterCleanupKeep)
		require.Equal(t, []string{"create"}, w.planRerun(run, "").Keeps)
		require.Empty(t, w.planRerun(run, api.AfterCleanupRepeat).Keeps)
		require.Empty(t, w.planRerun(w.failBeforeCleanup(whenEnded, api.AfterCleanupRepeat), "").Keeps)

		for _, spec := range []string{
			`{"kind": "workflow", "after_cleanup": "both", "tasks": {"a": {` + work + `}}}`,
			`{"kind": "workflow", "tasks": {"a": {"after_cleanup": "keep", ` + work + `}}}`,
		} {
			resp := w.do("PUT", "/v1/jobs/"+replicaJob, spec)
			require.Equal(t, http.StatusUnprocessableEntity, resp.status)
			require.Contains(t, resp.body, "after_cleanup")
		}
	})
}

func TestRerun_OfAGroupPassesTheChoiceOn(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.failBeforeCleanup(whenEnded, "")
		w.mustCLI("", "run", replicaJob, "--group", "nightly")
		w.endReplicaTask("create", 0)
		w.endReplicaTask("export", 1)
		w.endReplicaTask("clean", 0)
		require.Contains(t, w.mustRefuse("rerun", replicaJob, "--group", "nightly"), "clean ran afterwards")
		w.mustCLI("", "rerun", replicaJob, "--group", "nightly", "--after-cleanup", "repeat")
		w.awaitRunning(replicaJob+"--create", 1)
	})
}

func TestMark_AfterATeardownNeedsAChoice(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		run := replicaJob + "/" + w.failBeforeCleanup(undoes, api.AfterCleanupKeep)
		require.Contains(t, w.mustRefuse("workflow", "mark", run, "export"),
			"without the resources of create, which clean has removed")

		w.mustCLI("", "workflow", "mark", run, "export", "--after-cleanup", "repeat")
		require.Empty(t, read[api.Page[api.Run]](w, "/v1/jobs/"+replicaJob+"--publish/runs").Items)
		for _, task := range []string{"create", "publish", "clean"} {
			w.endReplicaTask(task, 0)
		}
		require.Equal(t, "succeeded", read[api.Job](w, "/v1/jobs/"+replicaJob).LastResult.State)
	})
}

func TestRerun_RepeatsTasksWhoseInputsHaveChanged(t *testing.T) {
	const loader = "data/prod/loader"
	type definition struct{ version, currency, mode, format, regions string }
	deploy := func(w *world, d definition) {
		w.put(loader, fmt.Sprintf(`{"kind": "batch", "parameters": {"format": {"default": %q}}, %s}`, d.format, work))
		w.put(replicaJob, fmt.Sprintf(`{"kind": "workflow", "parameters": {"mode": {"default": %q}}, "tasks": {
			"price": {"parameters": {"currency": %q}, "env": {"V": %q}, %[4]s},
			"scan": {"parameters": {"mode": {"from": "parameters.mode"}}, %[4]s},
			"load": {"run": %[5]q}, "region": {"each": [%[6]s], %[4]s},
			"publish": {"needs": ["price", "scan", "load", "region"], %[4]s}}}`,
			d.mode, d.currency, d.version, work, loader, d.regions))
	}
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		deploy(w, definition{"1", "usd", "full", "csv", `"emea"`})
		run := w.startReplicaRun()
		w.end(w.awaitRunning(loader, 1)[0].ID, 0)
		for _, task := range []string{"price", "scan", "region"} {
			w.endReplicaTask(task, 0)
		}
		w.endReplicaTask("publish", 1)
		for repeated, d := range map[string]definition{
			"":      {"2", "usd", "full", "csv", `"emea"`},
			"price": {"1", "eur", "full", "csv", `"emea"`},
			"scan":  {"1", "usd", "fast", "csv", `"emea"`},
			"load":  {"1", "usd", "full", "tsv", `"emea"`},
		} {
			deploy(w, d)
			plan := w.planRerun(run, "")
			require.Equal(t, strings.Fields(repeated+" publish"), plan.Tasks)
			require.Empty(t, plan.Warnings)
		}

		deploy(w, definition{"1", "usd", "full", "csv", `"emea"`})
		w.mustCLI("", "workflow", "rerun", replicaJob+"/"+run)
		w.endReplicaTask("publish", 1)
		deploy(w, definition{"1", "usd", "full", "csv", `"emea", "apac"`})
		plan := w.planRerun(run, "")
		require.Equal(t, []string{"region", "publish"}, plan.Tasks)
		require.Equal(t, map[string]int{"region": 1}, plan.KeptItems, "although the last rerun kept the whole task")
	})
}

// failOneRegion runs load → publish, with a task clean that has the given fields. One of the three items of load fails,
// and so does the task price. It returns the run.
func (w *world) failOneRegion(clean string) string {
	w.put(replicaJob, fmt.Sprintf(`{"kind": "workflow", "tasks": {"load": {"each": ["a", "b", "c"], %[1]s},
		"price": {%[1]s}, "publish": {"needs": ["load", "price"], %[1]s}, "clean": {%[2]s, %[1]s}}}`, work, clean))
	run := w.startReplicaRun()
	for i, task := range w.awaitRunning(replicaJob+"--load", 3) {
		w.end(task.ID, i/2)
	}
	w.endReplicaTask("price", 1)
	w.endReplicaTask("clean", 0)
	return run
}

func TestMark_OfATaskWithCleanedItemsNeedsAChoice(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const refusal = "needs the results of load, but clean ran afterwards"
		w := begin(t)
		run := replicaJob + "/" + w.failOneRegion(whenEnded)
		require.Contains(t, w.mustRefuse("workflow", "mark", run, "load"), refusal)
		require.Contains(t, w.mustRefuse("workflow", "mark", run, "price"), refusal, "load may be marked next")
		require.Contains(t, w.mustRefuse("workflow", "mark", run, "load", "--after-cleanup", "repeat"),
			"perigee workflow rerun "+run+" --after-cleanup repeat")
		require.Len(t, read[api.Page[api.Run]](w, "/v1/jobs/"+replicaJob+"/runs").Items, 1)

		w.mustCLI("", "workflow", "mark", run, "load", "--after-cleanup", "keep")
		require.Contains(t, w.mustRefuse("workflow", "rerun", run), refusal, "a choice counts for one request")
		w.mustCLI("", "workflow", "mark", run, "price")
		w.awaitRunning(replicaJob+"--publish", 1)
	})
}

func TestRerun_ThatWaitsMovesOnlyIfItsPlanHolds(t *testing.T) {
	type definition struct{ regions, mode, teardown, name, version string }
	deploy := func(w *world, d definition) string {
		return strings.Join(w.put(replicaJob, fmt.Sprintf(`{"kind": "workflow", "schedule": {"cron": "0 3 * * *"},
			"parameters": {"mode": {"default": %q}, "name": {"default": %q}}, "tasks": {
			"load": {"each": [%s], "parameters": {"mode": {"from": "parameters.mode"}}, %[4]s}, "create": {%[4]s},
			%[5]q: {"undoes": ["create"], "parameters": {"name": {"from": "parameters.name"}}, %[4]s},
			"publish": {"needs": ["load"], "env": {"V": %[6]q}, %[4]s}}}`,
			d.mode, d.name, d.regions, work, d.teardown, d.version)).Warnings, "; ")
	}
	daysAgo := func(n int) string { return time.Now().UTC().AddDate(0, 0, -n).Format(time.DateOnly) }
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		deploy(w, definition{`"a"`, "full", "drop", "old", "1"})
		w.mustCLI("", "workflow", "backfill", replicaJob, "--from", daysAgo(5), "--to", daysAgo(3))
		for range 2 {
			w.endReplicaTask("create", 0)
			w.endReplicaTask("load", 0)
			w.endReplicaTask("drop", 1)
			w.endReplicaTask("publish", 1)
		}
		var request api.Rerun
		for _, r := range read[api.Page[api.Run]](w, "/v1/jobs/"+replicaJob+"/runs").Items {
			request.Runs = append(request.Runs, r.ID)
		}
		reruns, err := w.Rerun(ctx, replicaJob, request, client.WriteOptions{})
		require.NoError(t, err)
		waiting := func() api.Run { return read[api.Run](w, "/v1/jobs/"+replicaJob+"/runs/"+reruns.Items[1].New) }

		require.Empty(t, deploy(w, definition{`"a"`, "full", "drop", "old", "2"}))
		require.EqualValues(t, 2, waiting().Deploy)
		for d, reason := range map[definition]string{
			{`"a", "b"`, "full", "drop", "old", "2"}: "load is kept, but would get other parameters or items",
			{`"a"`, "fast", "drop", "old", "2"}:      "load is kept, but would get other parameters or items",
			{`"a"`, "full", "remove", "old", "2"}:    "drop has yet to clean up, and would no longer undo",
			{`"a"`, "full", "drop", "new", "2"}:      "drop has yet to clean up, and would get another value",
		} {
			require.Contains(t, deploy(w, d), reason)
		}
		for range 2 {
			w.endReplicaTask("drop", 0)
			w.endReplicaTask("publish", 0)
		}
		require.Equal(t, "succeeded", waiting().State)
		require.EqualValues(t, 2, waiting().Deploy)
	})
}

func TestRerun_GivesAFailedTeardownItsEarlierParameters(t *testing.T) {
	deploy := func(w *world, name string) {
		task := `"parameters": {"name": {"from": "parameters.name"}}, ` + work
		w.put(replicaJob, fmt.Sprintf(`{"kind": "workflow", "parameters": {"name": {"default": %q}},
			"tasks": {"create": {%[2]s}, "drop": {"undoes": ["create"], %[2]s}, "test": {%[3]s}}}`, name, task, work))
	}
	// end ends a task, and returns the name that it was given.
	end := func(w *world, name string, code int) string {
		task := w.awaitRunning(replicaJob+"--"+name, 1)[0]
		defer w.end(task.ID, code)
		return read[api.Run](w, "/v1/jobs/"+task.Job+"/runs/"+task.Run).Parameters["name"]
	}
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		deploy(w, "old")
		run := replicaJob + "/" + w.runWithTeardown(1)
		w.endReplicaTask("test", 1)
		deploy(w, "new")
		require.Contains(t, w.mustRefuse("workflow", "rerun", run), "perigee workflow rerun "+run+" --task drop")
		for _, code := range []int{1, 0} {
			w.mustCLI("", "workflow", "rerun", run, "--task", "drop")
			require.Equal(t, "old", end(w, "drop", code))
		}
		w.mustCLI("", "workflow", "rerun", run)
		require.Equal(t, "new", end(w, "create", 0))
	})
}

func TestRerun_NoticesAChangedDefaultAfterItsDeployHasExpired(t *testing.T) {
	const loader = "data/prod/loader"
	deploy := func(w *world, version int, format string) {
		w.put(loader, fmt.Sprintf(`{"kind": "batch", "env": {"V": "%d"}, "parameters": {"format": {"default": %q},
			"region": {"default": "all"}, "header": {"default": %q}}, %s}`,
			version, format, strings.Repeat("long enough to be shared ", 100), work))
	}
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		deploy(w, 0, "csv")
		w.put(replicaJob, fmt.Sprintf(`{"kind": "workflow", "tasks": {"publish": {"needs": ["load"], %s},
			"load": {"run": %q, "each": ["a"], "parameters": {"region": {"from": "item"}}}}}`, work, loader))
		run := w.startReplicaRun()
		w.end(w.awaitRunning(loader, 1)[0].ID, 0)
		w.endReplicaTask("publish", 1)
		for version := 1; w.engine.View().Deploy(loader, 1) != nil; version++ {
			require.Less(t, version, 200, "the first deploy never expires")
			deploy(w, version, "tsv")
		}
		require.Equal(t, []string{"load", "publish"}, w.planRerun(run, "").Tasks)
		deploy(w, 0, "csv")
		require.Equal(t, []string{"publish"}, w.planRerun(run, "").Tasks)
	})
}

func TestRerun_WarnsOfAFailureHandlerAfterKeptResults(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		run := w.failOneRegion(`"needs": ["load"], "when": "failed"`)
		warnings := w.planRerun(run, "").Warnings
		require.Len(t, warnings, 1)
		require.Contains(t, warnings[0], "clean ran after load, and may have deleted results")
		require.Empty(t, w.planRerun(run, api.AfterCleanupKeep).Warnings)

		run = w.failOneRegion(`"needs": ["price"], "when": "failed"`)
		require.Empty(t, w.planRerun(run, "").Warnings, "nothing upstream of it is kept")
	})
}
