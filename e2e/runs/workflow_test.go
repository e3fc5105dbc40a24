package runs

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
)

const daily = `
job: JOB
kind: workflow
schedule: {cron: "0 0 1 1 *"}
defaults: {resources: {cpus: 0.1, memory: 32MiB}}
tasks:
  list: {command: 'seq -f "files=parts/2026-01-01/file-%g.csv" 1000 > "$PERIGEE_VALUES"; echo listed'}
  count: {parameters: {all: {from: list.files}}, command: 'echo "n=$(echo "$PARAM_ALL" | grep -o csv | wc -l)" > "$PERIGEE_VALUES"'}
  check: {parameters: {n: {from: count.n}}, command: 'test $PARAM_N = WANTED'}
`

// People repair a run on the next morning, when it has long left the live state, and after more deploys. Before that,
// the run is still there, but its first tasks are not.
func TestWorkflows_OutliveTheLiveState(t *testing.T) {
	t.Parallel()
	require.NoError(t, e2e.Shared.Open())
	s := e2e.Shared.OwnScheduler(t, "forgetful", "--finished-keep", "2")
	w := e2e.NewWorld(t, s.URL)
	job := w.JobName("daily")
	deploy := func(wanted int) {
		path := filepath.Join(t.TempDir(), "daily.yaml")
		require.NoError(t,
			os.WriteFile(path, []byte(strings.NewReplacer("JOB", job, "WANTED", strconv.Itoa(wanted)).Replace(daily)),
				0o644))
		w.Must("deploy", path)
	}
	// run starts a run for a year, and waits for its end.
	run := func(year int) string {
		made, err := w.Backfill(w.Ctx, job, api.Backfill{From: time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC),
			To: time.Date(year+1, 1, 1, 0, 0, 0, 0, time.UTC)}, client.WriteOptions{})
		require.NoError(t, err)
		w.Await(job, "the run ends, and history has its tasks", func() bool {
			r, err := w.WorkflowRun(w.Ctx, job, made.Runs[0])
			return err == nil && r.EndedAt != nil && len(r.Tasks) > 0
		})
		// With so few records kept, a run can leave the live state before history has it.
		w.Await(job, "history has the run", func() bool {
			page, err := w.PastRuns(w.Ctx, api.HistoryFilter{Job: job})
			return err == nil && slices.ContainsFunc(page.Items, func(r api.Run) bool {
				return r.ID == made.Runs[0] && r.EndedAt != nil
			})
		})
		return made.Runs[0]
	}

	deploy(0)
	failed := run(2020)
	require.Regexp(t, `list +succeeded.*\ncount +succeeded.*\ncheck +failed`, w.Must("workflow", "show", job))
	require.Regexp(t, failed+` .* check +list count +-\n`, w.Must("workflow", "rerun", job+"/"+failed, "--plan"))

	require.Contains(t, w.Must("workflow", "mark", job+"/"+failed, "count"), "count had succeeded already")

	for wanted := 988; wanted <= 1000; wanted++ {
		deploy(wanted)
	}
	run(2021)
	run(2022)
	require.Regexp(t,
		`run +failed +succeeded +succeeded\nlist +succeeded +succeeded +succeeded\n.*\ncheck +failed +succeeded +succeeded\n`, w.Must("workflow", "grid", job))
	require.Contains(t, w.Must("run", "list", job, "--state", "failed"), failed)
	require.Contains(t, w.Must("status", job), failed)
	require.Equal(t, "listed\n", w.Must("logs", job+"--list"))
	require.Equal(t, "listed\n", w.Must("logs", job+"/2020-01-01/list"))
	var paged []string
	for r, err := range client.All(func(cursor string) (*api.Page[api.WorkflowRun], error) {
		return w.WorkflowRuns(w.Ctx, job, cursor, 1)
	}) {
		require.NoError(t, err)
		paged = append(paged, fmt.Sprint(r.Interval.Start.Year(), r.Archived))
	}
	require.Equal(t, []string{"2022 false", "2021 true", "2020 true"}, paged)

	require.Contains(t, w.Must("run", "show", job+"/"+failed), "check failed", "from history")
	require.Contains(t, w.Must("workflow", "rerun", job, "--from", "2020-01-01", "--plan"), failed)
	require.Contains(t, w.Must("workflow", "rerun", job, "--since", "30d", "--plan"), "No run of")
	require.Regexp(t, `SKIPS\n`+failed+` +2020-01-01 00:00 UTC +\S+ +check +list count +-\n$`,
		w.Must("workflow", "rerun", job, "--from", "2020-01-01"))
	w.Await(job, "the new run succeeds", func() bool {
		return strings.Contains(w.Must("workflow", "show", job), "state       succeeded")
	})
	require.Contains(t, w.Must("workflow", "rerun", job, "--from", "2020-01-01"), "No run of")

	require.Regexp(t, `(?s)Started 2 runs.*succeeded.*succeeded`,
		w.Must("workflow", "backfill", job, "--from", "2023-01-01", "--to", "2025-01-01", "--wait"))
	require.Regexp(t, `was continued by run \S+, which has succeeded`,
		w.CLI("workflow", "rerun", job+"/"+failed).Stderr, "also from history")
}
