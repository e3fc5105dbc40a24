package httpapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core/interval"
)

const addedRun = "the change of schedule adds 1 run of data/prod/daily now, so that it does not leave out 2027-01-13"

// beginLateSchedule returns a world whose workflow is due at 23:59 and had a run, and a spec that is due at midnight.
func beginLateSchedule(t *testing.T) (w *world, early string) {
	w = begin(t)
	w.put(dailyJob, dailyWorkflow("59 23 * * *", "UTC", ""))
	w.mustCLI("", "run", dailyJob)
	w.endLoad(0)
	bubble.Advance(time.Minute)
	return w, dailyWorkflow("0 0 * * *", "UTC", "")
}

func TestLostDate_GetsARun(t *testing.T) { bubble.Run(t, testLostDate_GetsARun) }
func testLostDate_GetsARun(t *testing.T) {
	w, early := beginLateSchedule(t)
	require.Contains(t, w.plan(dailyJob, early).Warnings, addedRun)
	require.Contains(t, w.put(dailyJob, early).Warnings, addedRun)
	require.Equal(t, map[string]string{
		"date": "2027-01-12", "start": "2027-01-12T23:59:00Z", "end": "2027-01-13T00:00:00Z",
	}, w.endLoad(0))
	w = w.restart()
	bubble.Advance(24 * time.Hour)
	require.Equal(t, map[string]string{
		"date": "2027-01-13", "start": "2027-01-13T00:00:00Z", "end": "2027-01-14T00:00:00Z",
	}, w.endLoad(0))
	_, stdout, stderr := w.runCLI("", "workflow", "gaps", dailyJob)
	require.Empty(t, stderr)
	require.Contains(t, stdout, "has no gaps")
}

func TestLostDate_BeyondTheLimitIsNamedAndCanBeRun(t *testing.T) {
	bubble.Run(t, testLostDate_BeyondTheLimitIsNamedAndCanBeRun)
}
func testLostDate_BeyondTheLimitIsNamedAndCanBeRun(t *testing.T) {
	const (
		command = "perigee workflow backfill data/prod/daily " +
			"--from 2026-10-05T00:00:00Z --to 2026-10-06T00:00:00Z --split"
		lostDate = "no run of data/prod/daily gets the date 2026-10-05, because of a change of its schedule: " +
			"the run dated 2026-10-04 covers 2026-10-04 00:00 UTC to 2026-10-06 00:00 UTC. " +
			"Tasks that rely on PARAM_DATE miss that day; once that run has ended, `" + command + "` runs it"
	)
	w := begin(t)
	requireStderr := func(want string, args ...string) {
		t.Helper()
		_, _, stderr := w.runCLI("", args...)
		require.Contains(t, stderr, want)
	}
	w.put(dailyJob, dailyWorkflow("0 0 4 10 *", "UTC", ""))
	w.mustCLI("", "run", dailyJob)
	w.endLoad(0)
	require.Contains(t, w.put(dailyJob, dailyWorkflow("0 0 * * *", "UTC", "")).Warnings, lostDate)
	split := strings.Fields(command)[1:]
	requireStderr("has not ended yet", split...)
	for day := range interval.MaxFilledDates {
		require.NotEqual(t, "2026-10-05", w.endLoad(0)["date"], day)
	}

	requireStderr(lostDate, "workflow", "gaps", dailyJob)
	requireStderr(lostDate, "workflow", "backfill", dailyJob, "--from", "2026-10-05", "--to", "2026-10-06")
	requireStderr(lostDate, "workflow", "rerun", dailyJob+"/2026-10-05")
	require.Contains(t, w.mustCLI("", append(split, "--plan")...), "2026-10-05 00:00 to 2026-10-06 00:00")
	requireStderr(lostDate, "workflow", "gaps", dailyJob)

	w.mustCLI("", split...)
	require.Equal(t, "2026-10-05", w.endLoad(1)["date"])
	w = w.restart()
	_, stdout, stderr := w.runCLI("", "workflow", "gaps", dailyJob)
	require.Empty(t, stderr)
	require.Contains(t, stdout, "No successful run covers 2026-10-05 00:00 to 2026-10-06 00:00")
}

func TestLostDate_IsNamedByAGroupAndItsDeploy(t *testing.T) {
	bubble.Run(t, testLostDate_IsNamedByAGroupAndItsDeploy)
}
func testLostDate_IsNamedByAGroupAndItsDeploy(t *testing.T) {
	w, early := beginLateSchedule(t)
	spec, err := api.ParseSpec([]byte(early))
	require.NoError(t, err)
	group, err := w.StartGroup(ctx, &api.DeployGroupRequest{Specs: []api.Spec{*spec}}, client.WriteOptions{})
	require.NoError(t, err)
	require.Contains(t, group.Warnings, addedRun)
	require.Equal(t, addedRun, w.awaitDeployEnd(dailyJob, 2, api.DeploySucceeded).Reason)
}

func TestLostDate_IsNamedByARollback(t *testing.T) { bubble.Run(t, testLostDate_IsNamedByARollback) }
func testLostDate_IsNamedByARollback(t *testing.T) {
	w := begin(t)
	w.put(dailyJob, dailyWorkflow("0 0 * * *", "UTC", ""))
	require.Empty(t, w.put(dailyJob, dailyWorkflow("59 23 * * *", "UTC", "")).Warnings, "it had no run yet")
	w.mustCLI("", "run", dailyJob)
	written, err := w.Rollback(ctx, dailyJob, api.RollbackRequest{}, client.WriteOptions{})
	require.NoError(t, err)
	require.Contains(t, written.Warnings, addedRun)
}

func TestBackfill_NamesTheRunThatCoversItsRange(t *testing.T) {
	bubble.Run(t, testBackfill_NamesTheRunThatCoversItsRange)
}
func testBackfill_NamesTheRunThatCoversItsRange(t *testing.T) {
	w := begin(t)
	w.put(dailyJob, dailyWorkflow("0 0 * * 5", "UTC", ""))
	_, _, stderr := w.runCLI("", "workflow", "backfill", dailyJob, "--from", "2027-01-03", "--to", "2027-01-04")
	require.Contains(t, stderr, "the run dated 2027-01-01 covers 2027-01-01 00:00 UTC to 2027-01-08 00:00 UTC")
}

func TestLostDate_IsPrintedOnceByADeploy(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, early := beginLateSchedule(t)
		code, stdout, stderr := w.runCLI(early, "deploy", "-", "--yes")
		require.Zero(t, code, stderr)
		require.Equal(t, 1, strings.Count(stdout+stderr, addedRun), stdout+stderr)
	})
}

func TestGaps_SayWhatABackfillNeedsFirst(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.put(dailyJob, dailyWorkflow("0 0 * * *", "UTC", ""))
		w.mustCLI("", "run", dailyJob)
		w.endLoad(1)
		require.NotContains(t, w.mustCLI("", "workflow", "gaps", dailyJob), "Before a backfill")
		w.put(dailyJob, dailyWorkflow("", "", ""))
		w.mustCLI("", "pause", dailyJob)
		require.Contains(t, w.mustCLI("", "workflow", "gaps", dailyJob),
			"Before a backfill, deploy the workflow with a schedule and resume the workflow.\n")
	})
}
