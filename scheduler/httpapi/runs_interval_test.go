package httpapi_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// The clock of these tests starts on 2027-01-13.
const (
	dailyJob  = "data/prod/daily"
	dailyTask = dailyJob + "--load"
)

// dailyWorkflow returns a workflow with one task, and without a schedule if cron is "".
func dailyWorkflow(cron, zone, moreTaskFields string) string {
	schedule := ""
	if cron != "" {
		schedule = fmt.Sprintf(`"schedule":{"cron":%q,"zone":%q},`, cron, zone)
	}
	return fmt.Sprintf(`{"job":%q,"kind":"workflow",%s"tasks":{"load":{%s"./load"%s}}}`,
		dailyJob, schedule, taskFields, moreTaskFields)
}

// endLoad ends the only running task of dailyJob, and returns its parameters.
func (w *world) endLoad(code int) map[string]string {
	w.Helper()
	task := w.awaitRunning(dailyTask, 1)[0]
	run, err := w.Run(ctx, dailyTask, task.Run)
	require.NoError(w, err)
	w.end(task.ID, code)
	return run.Parameters
}

func TestInterval_OutlastsTheSchedule(t *testing.T) { bubble.Run(t, testInterval_OutlastsTheSchedule) }
func testInterval_OutlastsTheSchedule(t *testing.T) {
	w := begin(t)
	w.put(dailyJob, dailyWorkflow("0 0 * * *", "Asia/Tokyo", ""))
	w.mustCLI("", "workflow", "backfill", dailyJob, "--from", "2027-01-09", "--to", "2027-01-12")
	require.Contains(t, w.put(dailyJob, dailyWorkflow("", "", "")).Warnings[0],
		"covers the time from 2027-01-13 00:00 JST on, or gets the date 2027-01-13 or a later one")
	w.endLoad(0)
	day := map[string]string{
		"date": "2027-01-10", "start": "2027-01-10T00:00:00+09:00", "end": "2027-01-11T00:00:00+09:00",
	}
	require.Equal(t, day, w.endLoad(1))
	require.Equal(t, "2027-01-11", w.endLoad(0)["date"])
	require.Contains(t, w.mustCLI("", "workflow", "gaps", dailyJob), "No successful run covers 2027-01-10 00:00")

	children := read[api.Page[api.Run]](w, "/v1/jobs/"+dailyTask+"/runs").Items
	failed := children[slices.IndexFunc(children, func(r api.Run) bool { return r.State == "failed" })]
	w.mustCLI("", "rerun", dailyTask+"/"+failed.ID)
	require.Equal(t, day, w.endLoad(0))

	w.mustCLI("", "workflow", "rerun", dailyJob+"/2027-01-10")
	require.Equal(t, day, w.endLoad(0))

	w.mustCLI("", "run", dailyJob)
	require.Empty(t, w.endLoad(0), "a manual run has no interval")

	w.mustCLI("", "workflow", "rerun", dailyJob, "--from", "2027-01-10", "--all", "--task", "load")
	require.Equal(t, day, w.endLoad(0))
	require.Equal(t, "2027-01-11", w.endLoad(0)["date"])
}

func TestInterval_OutlastsTheZone(t *testing.T) { bubble.Run(t, testInterval_OutlastsTheZone) }
func testInterval_OutlastsTheZone(t *testing.T) {
	w := begin(t)
	w.put(dailyJob, dailyWorkflow("0 0 * * *", "Asia/Tokyo", ""))
	w.mustCLI("", "workflow", "backfill", dailyJob, "--from", "2027-01-09", "--to", "2027-01-11")
	w.put(dailyJob, dailyWorkflow("0 0 * * *", "UTC", ""))
	w.endLoad(1)
	require.Equal(t, "2027-01-10T00:00:00+09:00", w.endLoad(1)["start"])
	w.mustCLI("", "workflow", "rerun", dailyJob, "--from", "2027-01-09", "--to", "2027-01-10")
	require.Equal(t, "2027-01-09", w.endLoad(0)["date"])
	_, _, stderr := w.runCLI("", "workflow", "backfill", dailyJob, "--from", "2027-01-09", "--to", "2027-01-10", "--plan")
	require.Contains(t, stderr, "has the date 2027-01-10, since the schedule's zone was Asia/Tokyo then")
}

func TestInterval_StillReachesATaskThatNamesIt(t *testing.T) {
	bubble.Run(t, testInterval_StillReachesATaskThatNamesIt)
}
func testInterval_StillReachesATaskThatNamesIt(t *testing.T) {
	w := begin(t)
	w.put(dailyJob, dailyWorkflow("0 0 * * *", "UTC", `,"parameters":{"day":{"from":"interval.date"}}`))
	w.mustCLI("", "workflow", "backfill", dailyJob, "--from", "2027-01-09", "--to", "2027-01-11")
	unscheduled := dailyWorkflow("", "", "")
	const stays = "tasks.load.parameters.day comes from the run's interval, which needs a schedule"
	require.Contains(t, w.plan(dailyJob, unscheduled).Warnings[0], stays)
	require.Contains(t, w.put(dailyJob, unscheduled).Warnings[0], stays)
	w.endLoad(0)
	require.Equal(t, "2027-01-10", w.endLoad(1)["day"])
	_, _, stderr := w.runCLI("", "workflow", "rerun", dailyJob+"/2027-01-10", "--plan")
	require.Contains(t, stderr, "tasks.load.parameters.day came from the run's interval")
}

func TestRerun_OfSeveralRunsSharesOneQueue(t *testing.T) {
	for _, third := range []string{"a manual run", "another backfill"} {
		bubble.RunSubtest(t, third, func(t *testing.T) {
			w := begin(t)
			w.put(dailyJob, dailyWorkflow("0 0 * * *", "UTC", ""))
			w.mustCLI("", "workflow", "backfill", dailyJob, "--from", "2027-01-10", "--to", "2027-01-12", "--limit", "2")
			for _, task := range w.awaitRunning(dailyTask, 2) {
				w.end(task.ID, 0)
			}
			if third == "a manual run" {
				w.mustCLI("", "run", dailyJob)
			} else {
				w.mustCLI("", "workflow", "backfill", dailyJob, "--from", "2027-01-12", "--to", "2027-01-13")
			}
			w.endLoad(0)
			w.mustCLI("", "workflow", "rerun", dailyJob, "--from", "2027-01-10", "--all", "--task", "load")
			for _, date := range []string{"2027-01-10", "2027-01-11", "2027-01-12"} {
				require.Equal(t, date, w.endLoad(0)["date"])
			}
		})
	}
}

func TestRun_WarnsIfItsIntervalIsComplete(t *testing.T) {
	bubble.Run(t, testRun_WarnsIfItsIntervalIsComplete)
}
func testRun_WarnsIfItsIntervalIsComplete(t *testing.T) {
	w := begin(t)
	w.put(dailyJob, dailyWorkflow("0 0 * * *", "UTC", ""))
	for _, exitCode := range []int{1, 0} {
		started, err := w.StartRuns(ctx, dailyJob, make([]api.NewRun, 1), client.WriteOptions{})
		require.NoError(t, err)
		require.Empty(t, started.Warnings)
		w.endLoad(exitCode)
	}
	code, _, stderr := w.runCLI("", "run", dailyJob)
	require.Zero(t, code)
	require.Contains(t, stderr, "2027-01-12 00:00 UTC to 2027-01-13 00:00 UTC, already has a successful run")
	require.Equal(t, "2027-01-12", w.endLoad(0)["date"])
}
