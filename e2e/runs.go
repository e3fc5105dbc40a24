package e2e

import (
	"slices"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

// RunOutput deploys a batch job and returns the output of one run.
func (w *World) RunOutput(name, text string) string {
	w.Helper()
	w.Must("deploy", w.JobFile(name, "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\n"+text))
	return w.Must("run", w.JobName(name), "--logs")
}

// RunsOfOneContainer runs a batch job until a run has used the container of an earlier one, which it does not if its
// agent has kept enough containers for other jobs. It returns the tasks.
func RunsOfOneContainer(w *World, job string) []api.Task {
	for {
		w.Must("run", job, "--wait")
		page, err := w.Tasks(w.Ctx, client.TaskFilter{Job: job, Ended: true})
		require.NoError(w, err)
		// After a very short first run, clusterd sometimes fails to restore the limit of a Docker container.
		page.Items = slices.DeleteFunc(page.Items, func(t api.Task) bool {
			return mesostest.Enabled() && t.State == "lost" && t.Reason == "CONTAINER_UPDATE_FAILED"
		})
		containers := map[string]bool{}
		for _, t := range page.Items {
			require.Equal(w, "finished", t.State, t.Message)
			containers[ContainerOf(&t)] = true
		}
		if len(containers) < len(page.Items) {
			return page.Items
		}
	}
}

// awaitRequested waits until the newest run that a user has requested meets a condition.
func (w *World) awaitRequested(job, desc string, cond func(api.Run) bool) *api.WorkflowRun {
	w.Helper()
	var newest api.Run
	w.Await(job, desc, func() bool {
		page, err := w.WorkflowRuns(w.Ctx, job, "", 0)
		require.NoError(w, err)
		for _, r := range page.Items {
			if r.RequestedBy != "" && !r.CreatedAt.Before(newest.CreatedAt) {
				newest = r.Run
			}
		}
		return cond(newest)
	})
	r, err := w.WorkflowRun(w.Ctx, job, newest.ID)
	require.NoError(w, err)
	return r
}

func (w *World) FinishedRun(job string) *api.WorkflowRun {
	w.Helper()
	return w.awaitRequested(job, "the run ends", func(r api.Run) bool { return r.EndedAt != nil })
}
