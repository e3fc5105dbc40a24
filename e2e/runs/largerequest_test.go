package runs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
)

// The request has too many runs for one step, and too many bytes for one journal entry. The test saturates the
// CPUs and the shared agents, so it does not run in parallel.
func TestLargeRequest_EveryRunRunsOnceAcrossACrash(t *testing.T) {
	const runs, padding = 520, 1100
	w, s := e2e.BeginAlone(t, "large-request")
	dir, err := os.MkdirTemp("", "perigee-large-") // tasks of any user write to it
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	require.NoError(t, os.Chmod(dir, 0o777))
	ran := filepath.Join(dir, "ran")
	job := w.JobName("many")
	w.Must("deploy", w.JobFile("many", `
job: JOB
kind: batch
command: echo "$PARAM_N ${#PARAM_PADDING}" >> `+ran+`
parameters: {n: {type: int}, padding: {}}
resources: {cpus: 0.5, memory: 16MiB}
`))
	var request []api.NewRun
	var want []string
	for n := range runs {
		request = append(request, api.NewRun{Group: "large",
			Parameters: map[string]string{"n": fmt.Sprint(n), "padding": strings.Repeat("x", padding+n)}})
		want = append(want, fmt.Sprint(n, padding+n))
	}
	written, err := w.StartRuns(w.Ctx, job, request, client.WriteOptions{})
	require.NoError(t, err)
	require.Len(t, written.Runs, runs)

	require.NoError(t, s.End(w.Ctx, syscall.SIGKILL))
	require.NoError(t, s.Start(w.Ctx, strings.TrimPrefix(s.URL, "http://")))

	var last *api.RunGroup
	for last, err = range w.FollowRunGroup(w.Ctx, job, "large") {
		require.NoError(t, err)
	}
	require.Equal(t, api.RunCounts{Total: runs, Succeeded: runs}, last.Runs)
	lines, err := os.ReadFile(ran)
	require.NoError(t, err)
	require.ElementsMatch(t, want, strings.Split(strings.TrimSpace(string(lines)), "\n"))
}
