package runs

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
)

// A run has variables of its own. The next one, which may use the same container, does not have them.
func TestRun_HasVariablesOfItsOwn(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("report")
	w.Must("deploy", w.JobFile("report", `
job: JOB
kind: batch
command: echo "$LEVEL $EXTRA"
env: {LEVEL: info}
resources: {cpus: 0.05, memory: 16MiB}
`))
	require.Equal(t, "info \n", w.Must("run", job, "--logs"))
	require.Equal(t, "debug a=b\n", w.Must("run", job, "--env", "LEVEL=debug", "--env", "EXTRA=a=b", "--logs"))
	require.Equal(t, "info \n", w.Must("run", job, "--logs"))
	rejected := w.CLI("run", job, "--env", "PERIGEE_JOB=mine")
	require.Equal(t, 3, rejected.Code)
	require.Contains(t, rejected.Stderr, "env.PERIGEE_JOB: PERIGEE_JOB is reserved")
}
