package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func runHasItsOwnSize(w *world) {
	job := w.job("train")
	const file = `
job: JOB
kind: batch
command: echo "$PERIGEE_CPUS $PERIGEE_MEMORY_MIB"; test "$PERIGEE_ATTEMPT" = 2
resources: {cpus: 0.05, memory: 32MiB, max: {cpus: 0.5, memory: 128MiB, disk: 64MiB}}
retries: 1
restart: {min: 100ms}
`
	w.must("deploy", w.file("train", file))
	require.Equal(w, "0.25 96\n0.25 96\n",
		w.must("run", job, "--cpus", "0.25", "--memory", "96MiB", "--disk", "50MiB", "--logs"))
	first := w.lastTask(job)
	require.Equal(w, api.Resources{CPUs: 0.25, Memory: 96 * api.MiB, Disk: 50 * api.MiB}, *first.Asked)
	require.Contains(w, w.must("run", "list", job), "cpus=0.25,memory=96MiB,disk=50MiB")

	w.must("rerun", job+"/"+first.Run, "--memory", "128MiB", "--wait")
	require.Equal(w, api.Resources{CPUs: 0.25, Memory: 128 * api.MiB, Disk: 50 * api.MiB}, *w.lastTask(job).Asked)
	require.Equal(w, "0.05 32\n0.05 32\n", w.must("run", job, "--logs"))

	w.must("deploy", w.file("train", strings.Replace(file, "cpus: 0.5", "cpus: 0.2", 1)))
	r := w.cli("rerun", job+"/"+first.Run)
	require.Equal(w, 3, r.code)
	require.Contains(w, r.errors, "resources.cpus: is 0.25, but the job allows at most 0.2")
	w.must("rerun", job+"/"+first.Run, "--deploy", "1", "--wait")

	require.Contains(w, w.cli("run", job, "--memory", "96").errors, `--memory: "96" has no unit`)
	page, err := w.Runs(w.ctx, job, client.RunFilter{})
	require.NoError(w, err)
	require.Len(w, page.Items, 4, "a rejected run started")
}

// Each run has its own limit, whether it gets the container of a larger or of a smaller one.
func TestOOM_RunHasTheMemoryThatItRequests(t *testing.T) {
	withAndWithoutImage(t, beginLimited, func(w *world, imageLine string) {
		job := w.job("sized")
		w.must("deploy", w.file("sized", imageLine+`
job: JOB
kind: batch
command: dd if=/dev/zero of=/dev/null bs=200M count=1
resources: {cpus: 0.05, memory: 64MiB, max: {cpus: 0.5, memory: 512MiB}}
`))
		w.must("run", job, "--memory", "400MiB", "--wait")
		require.Contains(w, w.cli("run", job, "--wait").errors, "ran out of memory: it may use 64MiB")
		w.must("run", job, "--memory", "300MiB", "--cpus", "0.5", "--wait")
		require.Contains(w, w.cli("run", job, "--memory", "100MiB", "--wait").errors,
			"ran out of memory: it had 100MiB, which the run was started with")
	})
}
