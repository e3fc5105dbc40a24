package browser

import (
	"encoding/csv"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
)

// awaitTotal waits until the usage of a job meets a condition.
func awaitTotal(w *e2e.World, job, desc string, cond func(api.UsageTotal) bool) api.UsageTotal {
	w.Helper()
	var total api.UsageTotal
	w.Await(job, desc, func() bool {
		totals, err := w.UsageTotals(w.Ctx, client.TotalsFilter{Job: job})
		require.NoError(w, err)
		total = totals.Total
		return cond(total)
	})
	return total
}

// Short runs count with exactly what they requested and used, also after their job is removed, and the advice for
// examples/oversized.yaml can be pasted into it.
func TestUsage_OfShortRuns(t *testing.T) {
	if !devcluster.LimitsMemory() {
		t.Skip("needs a writable memory cgroup, or the peak is unknown")
	}
	w := e2e.Begin(t)
	job := w.JobName("oversized")
	example, err := os.ReadFile(filepath.Join(e2e.Built.Examples, "oversized.yaml"))
	require.NoError(t, err)
	text := strings.Replace(string(example), "web/devel/oversized", "JOB", 1)
	w.Must("deploy", w.JobFile("oversized", text))
	var hours, cpuHours float64
	for range 3 {
		w.Must("run", "--wait", job)
	}
	tasks, err := w.Tasks(w.Ctx, client.TaskFilter{Job: job, Ended: true})
	require.NoError(t, err)
	for _, task := range tasks.Items {
		hours += task.EndedAt.Sub(*task.LaunchedAt).Hours()
		cpuHours += task.Used.CPUSeconds / 3600
	}
	var advice string
	w.Await(job, "there is advice", func() bool {
		advice = w.Must("top", "--wasted", job)
		return strings.Contains(advice, "(3 runs)")
	})
	require.Contains(t, advice, "Provisional: fewer than 20 runs")
	total := awaitTotal(w, job, "it is measured", func(t api.UsageTotal) bool { return t.Used != nil })
	const rounding = 1e-6
	require.InDelta(t, hours/2, total.Requested.CPUHours, rounding)
	require.InDelta(t, hours/4, total.Requested.GiBHours, rounding)
	require.GreaterOrEqual(t, total.Used.CPUHours, cpuHours-rounding, "measurements add the executor")
	require.Equal(t, 1.0, total.Measured)

	line := regexp.MustCompile(`resources: .*`)
	smaller := w.JobFile("oversized", line.ReplaceAllString(text, line.FindString(advice)))
	w.Must("deploy", "--yes", smaller)
	resized, err := w.Job(w.Ctx, job)
	require.NoError(t, err)
	require.Less(t, resized.Spec.Resources.Memory, 128*api.MiB)
	w.Must("run", "--wait", job)

	w.Must("job", "remove", "--yes", job)
	require.Contains(t, w.Must("usage", "--team", w.Team), job+" (removed)")
	w.Must("usage", "--team", w.Team, "--from", "2020-01-01", "--to", "2020-02-01")
	w.Must("usage", job, "--from", "2020-01-01", "--to", "2020-02-01")
	resp, err := http.Get(w.URL + "/ui/teams/" + w.Team + "/usage.csv")
	require.NoError(t, err)
	defer resp.Body.Close()
	for _, text := range []io.Reader{strings.NewReader(w.Must("usage", "--csv", "--team", w.Team)), resp.Body} {
		rows, err := csv.NewReader(text).ReadAll()
		require.NoError(t, err)
		require.Len(t, rows, 2)
		require.Equal(t, []string{w.Team, job, "true"}, rows[1][:3])
		taskHours, err := strconv.ParseFloat(rows[1][6], 64)
		require.NoError(t, err)
		require.GreaterOrEqual(t, taskHours, total.TaskHours)
	}
}

// The agents' measurements of a service reach its charts and its team's page.
func TestUI_ChartsUsage(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("busy")
	w.Must("deploy", w.JobFile("busy", `
job: JOB
kind: service
command: while sleep 0.2; do i=0; while [ $i -lt 5000 ]; do i=$((i+1)); done; done
instances: 2
resources: {cpus: 0.1, memory: 64MiB}
`))
	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/jobs/" + job)
	awaitTotal(w, job, "it has used CPU and memory", func(t api.UsageTotal) bool {
		return t.Used != nil && t.Used.CPUHours > 0 && t.Used.GiBHours > 0 && t.Measured > 0.7
	})
	b.Click("week")
	b.AwaitTrue(`document.querySelector('.periods [aria-current]')?.textContent === 'week'`)
	b.AwaitTrue(`[...document.querySelectorAll('.charts .used')].filter(p => p.getBBox().width > 0).length === 3`)
	require.Equal(t, 3, b.Count(".charts .deploy"))
	b.Open("/ui/teams/" + w.Team)
	b.AwaitText("CPU-hours requested")
	b.AwaitText(job)
}
