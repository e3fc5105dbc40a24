package tasks

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
)

// The logs of a job's instances are merged by time.
func TestLogs_OfAWholeJobInOrder(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("turns")
	w.Must("deploy", w.JobFile("turns", `
job: JOB
kind: service
instances: 2
command: |
  echo "line 1 of $PERIGEE_INSTANCE"; sleep 1; echo "line 2 of $PERIGEE_INSTANCE"; exec sleep 1000
resources: {cpus: 0.05, memory: 16MiB}
`))
	logs := w.StartCommand("logs", "-f", "-n", "-1", job)
	w.AwaitLine(logs, "line 2 of 0")
	w.AwaitLine(logs, "line 2 of 1")
	merged := w.Must("logs", "--grep", "LINE", job)
	require.Equal(t, 4, strings.Count(merged, "\n"), merged)
	for _, n := range []string{"0", "1"} {
		require.Less(t, strings.Index(merged, n+" │ line 1 of "+n), strings.Index(merged, n+" │ line 2 of "+n), merged)
	}
	require.Equal(t, "line 1 of 1\nline 2 of 1\n", w.Must("logs", "--since", "1h", job+"/1"))
}
