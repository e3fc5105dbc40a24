package tasks

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
)

// Agents report the resource usage of a task's processes, including children.
func TestUsage_OfATaskThatWorks(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("works")
	w.Must("deploy", w.JobFile("works", `
job: JOB
kind: service
command: sh -c 'i=0; while :; do i=$((i+1)); done & i=0; while [ $i -lt 200000 ]; do i=$((i+1)); done; wait'
resources: {cpus: 0.1, memory: 32MiB}
`))
	// The executor alone uses far less, so only the busy child can exceed this. A busy machine only delays that.
	const idleCPUs = 0.05
	var u api.UsageReport
	w.Await(job, "its usage is known", func() bool {
		u = api.UsageReport{}
		require.NoError(t, json.Unmarshal([]byte(w.Must("top", job, "-o", "json")), &u))
		return len(u.Items) == 1 && u.Items[0].Now.CPUs > idleCPUs
	})
	use := u.Items[0]
	require.Greater(t, use.Now.Memory, 2*api.MiB)
	require.Greater(t, use.Asked.Memory, 32*api.MiB, "with its executor")
	require.GreaterOrEqual(t, use.Peak.CPUs, use.Now.CPUs)
	require.Regexp(t, job+` +0 +\S+ +[0-9.]+ +0.11`, w.Must("top", job, "--once"))
	page, err := http.Get(w.URL + "/ui/tasks/" + use.Task)
	require.NoError(t, err)
	defer page.Body.Close()
	text, err := io.ReadAll(page.Body)
	require.NoError(t, err)
	_, section, found := strings.Cut(string(text), "Usage <small>measured <time")
	require.True(t, found, "the page has no measured usage")
	_, memoryRow, found := strings.Cut(section, "<td>Memory</td>")
	require.True(t, found, "the usage has no row for memory")
	require.Contains(t, memoryRow, `class="hour"`, "the chart of the last hour")
}
