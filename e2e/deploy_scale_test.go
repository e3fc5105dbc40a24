package e2e

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// A file that differs only in its number of instances starts no deploy, but the command still reports the outcome.
func TestDeploy_WaitsIfOnlyInstancesDiffer(t *testing.T) {
	w := begin(t)
	file := func(name string, instances int) string {
		return w.file(name, fmt.Sprintf(`job: JOB
kind: service
instances: %d
command: test $PERIGEE_INSTANCE -lt 2 || { echo no such shard >&2; exit 3; }; exec sleep 1000
ready: {after: 500ms}
resources: {cpus: 0.05, memory: 32MiB}
`, instances))
	}
	w.must("deploy", file("a", 1), file("b", 1))

	require.Contains(t, w.must("deploy", file("a", 2)), "without a deploy; 2 of 2 ready.")
	w.must("deploy", file("a", 2), file("b", 2))
	require.Equal(t, 2, w.getJob(w.job("b")).Tasks.Ready)

	crashed := w.cli("deploy", file("a", 3))
	require.Equal(t, 10, crashed.code, crashed.errors)
	require.Contains(t, crashed.errors, "1 instance is crash-looping: 2 of 3 instances ready")
	require.Contains(t, crashed.errors, "no such shard")
	require.Contains(t, w.must("deploy", file("a", 2)), "2 of 2 ready.")
}
