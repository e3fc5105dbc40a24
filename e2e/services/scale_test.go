package services

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
)

// A file that differs only in its number of instances starts no deploy, but the command still reports the outcome.
func TestDeploy_WaitsIfOnlyInstancesDiffer(t *testing.T) {
	w := e2e.Begin(t)
	file := func(name string, instances int) string {
		return w.JobFile(name, fmt.Sprintf(`job: JOB
kind: service
instances: %d
command: test $PERIGEE_INSTANCE -lt 2 || { echo no such shard >&2; exit 3; }; exec sleep 1000
ready: {after: 500ms}
resources: {cpus: 0.05, memory: 32MiB}
`, instances))
	}
	w.Must("deploy", file("a", 1), file("b", 1))

	require.Contains(t, w.Must("deploy", file("a", 2)), "without a deploy; 2 of 2 ready.")
	w.Must("deploy", file("a", 2), file("b", 2))
	require.Equal(t, 2, w.GetJob(w.JobName("b")).Tasks.Ready)

	crashed := w.CLI("deploy", file("a", 3))
	require.Equal(t, 10, crashed.Code, crashed.Stderr)
	require.Contains(t, crashed.Stderr, "1 instance is crash-looping: 2 of 3 instances ready")
	require.Contains(t, crashed.Stderr, "no such shard")
	require.Contains(t, w.Must("deploy", file("a", 2)), "2 of 2 ready.")
}
