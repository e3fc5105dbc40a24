package lifecycle

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
)

// While an instance waits for its next start, the logs of the failed attempt are available, including
// rotated files.
func logsOfTheAttemptThatFailed(w *e2e.World) {
	job := w.JobName("crashing")
	w.Must("deploy", "--detach", w.JobFile("crashing", `
job: JOB
kind: service
command: |
  i=0; while [ $i -lt 1200 ]; do i=$((i+1)); echo "line $i of the $(printf %050d 0)"; done
  head -c 300001 /dev/zero | tr '\0' x >&2; echo ' ü: cannot open the database' >&2; exit 3
restart: {min: 10m, max: 10m}
logs: {size: 64KiB, keep: 9}
resources: {cpus: 0.05, memory: 16MiB}
`))
	failed := w.AwaitFailure(job)

	r := w.CLI("logs", job+"/0")
	require.Zero(w, r.Code, r.Stderr)
	require.Equal(w, 100, strings.Count(r.Stdout, "\n"))
	require.True(w, strings.HasPrefix(r.Stdout, "line 1101 of"), r.Stdout)
	require.Contains(w, r.Stderr, "this is the output of task "+failed.ID+", which failed")
	require.Contains(w, r.Stderr, "has written nothing yet: it starts in ")
	require.Equal(w, 1200, strings.Count(w.Must("logs", "-n", "-1", job), "\n"))
	require.Equal(w, "line 1200", w.Must("logs", "--previous", "-n", "1", job+"/0")[:9])

	// Long lines are split into several objects, which are marked as partial.
	var line strings.Builder
	for text := range strings.Lines(w.Must("logs", "--stderr", "-o", "json", failed.ID)) {
		var l api.LogLine
		require.NoError(w, json.Unmarshal([]byte(text), &l))
		require.Nil(w, l.Bytes)
		line.WriteString(l.Line)
		require.Equal(w, !strings.HasSuffix(l.Line, "database"), l.Partial)
	}
	require.Equal(w, strings.Repeat("x", 300_001)+" ü: cannot open the database", line.String(), fmt.Sprint(line.Len()))
}
