package tasks

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
)

func runHasItsOwnSize(w *e2e.World) {
	job := w.JobName("train")
	const file = `
job: JOB
kind: batch
command: echo "$PERIGEE_CPUS $PERIGEE_MEMORY_MIB"; test "$PERIGEE_ATTEMPT" = 2
resources: {cpus: 0.05, memory: 32MiB, max: {cpus: 0.5, memory: 128MiB, disk: 64MiB}}
retries: 1
restart: {min: 100ms}
`
	w.Must("deploy", w.JobFile("train", file))
	require.Equal(w, "0.25 96\n0.25 96\n",
		w.Must("run", job, "--cpus", "0.25", "--memory", "96MiB", "--disk", "50MiB", "--logs"))
	first := w.LastTask(job)
	require.Equal(w, api.Resources{CPUs: 0.25, Memory: 96 * api.MiB, Disk: 50 * api.MiB}, *first.Asked)
	require.Contains(w, w.Must("run", "list", job), "cpus=0.25,memory=96MiB,disk=50MiB")
	require.Regexp(w, `resources:? +cpus=0.25,memory=96MiB`, w.Must("run", "show", job+"/"+first.Run))

	w.Must("rerun", job+"/"+first.Run, "--memory", "128MiB", "--wait")
	require.Equal(w, api.Resources{CPUs: 0.25, Memory: 128 * api.MiB, Disk: 50 * api.MiB}, *w.LastTask(job).Asked)
	require.Equal(w, "0.05 32\n0.05 32\n", w.Must("run", job, "--logs"))

	w.Must("deploy", w.JobFile("train", strings.Replace(file, "cpus: 0.5", "cpus: 0.2", 1)))
	require.Equal(w, 5, w.CLI("rerun", job+"/"+first.Run).Code, "its rerun has succeeded")
	r := w.CLI("rerun", job+"/"+first.Run, "--again")
	require.Equal(w, 3, r.Code)
	require.Contains(w, r.Stderr, "resources.cpus: is 0.25, but the job allows at most 0.2")
	w.Must("rerun", job+"/"+first.Run, "--again", "--deploy", "1", "--wait")

	require.Contains(w, w.CLI("run", job, "--memory", "96").Stderr, `--memory: "96" has no unit`)
	page, err := w.Runs(w.Ctx, job, client.RunFilter{})
	require.NoError(w, err)
	require.Len(w, page.Items, 4, "a rejected run started")
}

// A job that came from Singularity also finds each size in that scheduler's variables.
func TestRerun_ResizesAGroup(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("sweep")
	w.Must("deploy", w.JobFile("sweep", `
job: JOB
kind: batch
labels: {singularity.request: Sweep}
command: echo "$DEPLOY_CPUS $DEPLOY_MEM"; test "$DEPLOY_MEM" = 100
resources: {cpus: 0.05, memory: 32MiB, max: {cpus: 1, memory: 128MiB}}
`))
	require.Equal(t, "1 40\n", w.CLI("run", job, "--group", "g", "--cpus", "1", "--memory", "40MiB", "--logs").Stdout)
	failed := w.LastTask(job).Run
	for _, args := range [][]string{{job, "--group", "g"}, {job, "--group", "g", "--plan"},
		{job + "/" + failed, "--plan"}} {
		r := w.CLI(append([]string{"rerun", "--memory", "1GiB"}, args...)...)
		require.Equal(t, 3, r.Code, args)
		require.Contains(t, r.Stderr, "run "+failed+", resources.memory: is 1GiB, but the job allows at most 128MiB")
	}
	require.Contains(t, w.Must("rerun", job+"/"+failed, "--memory", "100MiB", "--plan"),
		"1 run would be repeated with memory=100MiB.")
	w.Must("rerun", job, "--group", "g", "--memory", "100MiB", "--wait")
	require.Equal(t, "1 100\n", w.Must("logs", job+"/"+w.LastTask(job).Run))
	page, err := w.Runs(w.Ctx, job, client.RunFilter{})
	require.NoError(t, err)
	require.Len(t, page.Items, 2, "a plan started a run")
	w.Await(job, "history lists the size", func() bool {
		return strings.Contains(w.Must("history", "run", "list", "--job", job), "cpus=1,memory=100MiB")
	})
}
