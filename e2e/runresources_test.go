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
	require.Regexp(w, `resources:? +cpus=0.25,memory=96MiB`, w.must("run", "show", job+"/"+first.Run))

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

// A job that came from Singularity also finds each size in that scheduler's variables.
func TestRerun_ResizesAGroup(t *testing.T) {
	w := begin(t)
	job := w.job("sweep")
	w.must("deploy", w.file("sweep", `
job: JOB
kind: batch
labels: {singularity.request: Sweep}
command: echo "$DEPLOY_CPUS $DEPLOY_MEM"; test "$DEPLOY_MEM" = 100
resources: {cpus: 0.05, memory: 32MiB, max: {cpus: 1, memory: 128MiB}}
`))
	require.Equal(t, "1 40\n", w.cli("run", job, "--group", "g", "--cpus", "1", "--memory", "40MiB", "--logs").out)
	failed := w.lastTask(job).Run
	for _, args := range [][]string{{job, "--group", "g"}, {job, "--group", "g", "--plan"},
		{job + "/" + failed, "--plan"}} {
		r := w.cli(append([]string{"rerun", "--memory", "1GiB"}, args...)...)
		require.Equal(t, 3, r.code, args)
		require.Contains(t, r.errors, "run "+failed+", resources.memory: is 1GiB, but the job allows at most 128MiB")
	}
	require.Contains(t, w.must("rerun", job+"/"+failed, "--memory", "100MiB", "--plan"),
		"1 run would be repeated with memory=100MiB.")
	w.must("rerun", job, "--group", "g", "--memory", "100MiB", "--wait")
	require.Equal(t, "1 100\n", w.must("logs", job+"/"+w.lastTask(job).Run))
	page, err := w.Runs(w.ctx, job, client.RunFilter{})
	require.NoError(t, err)
	require.Len(t, page.Items, 2, "a plan started a run")
	w.await(job, "history lists the size", func() bool {
		return strings.Contains(w.must("history", "run", "list", "--job", job), "cpus=1,memory=100MiB")
	})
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
