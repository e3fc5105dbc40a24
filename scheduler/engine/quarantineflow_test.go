package engine_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const workflow = "etl/prod/flow"

// startWorkflow starts a workflow whose first task runs the poisoned job, and whose second has a job of its own. It
// returns the workflow's run, and the running task of the first.
func startWorkflow(w *world) (run, task string) {
	w.Helper()
	w.start(func(o *engine.Options) { o.Core.FinishedKeep = 1 })
	w.subscribe()
	w.do(batch(w, poisoned))
	own := api.Spec{Command: "./report", Resources: api.Resources{CPUs: 0.1, Memory: 64 * api.MiB}}
	w.do(putAsIs(w, api.Spec{Job: workflow, Kind: api.KindWorkflow, Tasks: map[string]*api.WorkflowTask{
		"load": {Run: poisoned}, "report": {Needs: []string{"load"}, Spec: own}}}))
	run = w.do(runs(workflow, 1)).Runs[0]
	w.deliver(offer("a1"))
	task = tasksOf(w, poisoned)[0].Id
	w.deliver(update(task, "a1", core.MesosRunning))
	return run, task
}

// finishWorkflow runs the second task, and requires that the workflow succeeds without repeating the first.
func finishWorkflow(w *world, run string) {
	w.Helper()
	w.subscribe()
	w.deliver(offer("a1"))
	report := tasksOf(w, api.PartKey(workflow, "report"))
	require.Len(w, report, 1)
	require.Len(w, runsOf(w, poisoned), 1)
	w.deliver(update(report[0].Id, "a1", core.MesosFinished))
	require.Equal(w, record.RunState_RUN_STATE_SUCCEEDED, w.engine.View().Run(workflow, run).GetState())
}

// A workflow is quarantined with the jobs of its tasks, and with its runs of other jobs, but not with these jobs.
func TestQuarantine_OfAWorkflow(t *testing.T) {
	inBubble(t, func(w *world) {
		run, task := startWorkflow(w)
		w.faults.panicOn(workflow, core.Advancing)
		w.deliver(update(task, "a1", core.MesosFinished))
		require.Equal(w, map[string]string{workflow: "the scheduler failed while advancing it"}, w.quarantined())
		w.deliver(update(task, "a1", core.MesosFinished))
		w.requireServing()
		w.requireServing() // retention would drop the finished run by now
		w.requireRejected(runs(api.PartKey(workflow, "report"), 1))
		w.requireRejected(core.RemoveJob{Job: poisoned})
		w.do(core.ResumeJob{Job: poisoned})

		w.faults.clear()
		w.do(release(workflow))
		finishWorkflow(w, run)
	})
}

func TestQuarantine_MakesAWorkflowWaitForItsJob(t *testing.T) {
	inBubble(t, func(w *world) {
		run, task := startWorkflow(w)
		w.faults.panicOn(poisoned, core.Reconciling)
		w.requireRejected(core.PauseJob{Job: poisoned})
		w.deliver(update(task, "a1", core.MesosFinished))
		w.requireServing()
		require.Equal(w, record.RunState_RUN_STATE_ACTIVE, w.engine.View().Run(workflow, run).GetState())

		w.faults.clear()
		w.do(release(poisoned))
		finishWorkflow(w, run)
	})
}

func TestQuarantine_AllowsRemovalOfAWorkflow(t *testing.T) {
	inBubble(t, func(w *world) {
		_, task := startWorkflow(w)
		w.faults.panicOn(workflow, core.Updating)
		w.deliver(update(task, "a1", core.MesosFinished))
		w.subscribe()
		w.do(core.RemoveJob{Job: workflow})
		require.Equal(w, []string{task}, w.mesos.killed())
		w.do(core.RemoveJob{Job: poisoned})
		for key := range w.engine.View().Keys() {
			remains := []string{
				record.KeyCluster, record.KeyLeader, record.KeyLeaderships,
				record.PrefixRunGroup, record.PrefixUnrepaired,
			}
			require.Contains(w, remains, record.KindOf(key))
		}
		w.engine.View().RunGroups(poisoned, func(g *record.RunGroup) bool {
			require.Zero(w, g.Unfinished(), "or it would never expire")
			return true
		})
	})
}
