package engine_test

import (
	"sync"
	"sync/atomic"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// faults injects failures into core.
type faults struct {
	armed atomic.Bool
	mu    sync.Mutex
	when  func(core.Work) bool
	do    func()
}

func (f *faults) inject(work core.Work) {
	if !f.armed.Load() {
		return
	}
	f.mu.Lock()
	when, do := f.when, f.do
	f.mu.Unlock()
	if when(work) {
		do()
	}
}

func (f *faults) set(when func(core.Work) bool, do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.when, f.do = when, do
	f.armed.Store(true)
}

// panicOn makes core panic whenever it does something for an owner.
func (f *faults) panicOn(name string, activity core.Activity) {
	f.set(matchWork(name, activity), func() { panic("injected, with the secret hunter2") })
}

func (f *faults) clear() { f.armed.Store(false) }

func matchWork(name string, activity core.Activity) func(core.Work) bool {
	return func(w core.Work) bool { return w.Name == name && w.Activity == activity }
}

func release(job string) core.ReleaseQuarantine {
	return core.ReleaseQuarantine{Owner: core.Owner{Kind: api.QuarantineJob, Name: job}}
}

func runsOf(w *world, job string) (all []*record.Run) {
	w.engine.View().Runs(job, "", func(r *record.Run) bool { all = append(all, r); return true })
	return all
}

func tasksOf(w *world, job string) (all []*record.Task) {
	w.engine.View().JobTasks(job, "", func(t *record.Task) bool { all = append(all, t); return true })
	return all
}

// quarantined returns the reasons of all quarantines, by name.
func (w *world) quarantined() map[string]string {
	all := map[string]string{}
	for q := range w.engine.View().Quarantines {
		all[q.Name] = q.Reason
	}
	return all
}

// requireServing requires that the scheduler leads, and takes a run of another team from the request to its success.
func (w *world) requireServing() {
	w.Helper()
	const job = "web/prod/other"
	require.True(w, w.engine.Leads())
	w.subscribe()
	w.do(batch(w, job))
	run := w.do(runs(job, 1)).Runs[0]
	w.deliver(offer("a2"))
	task := w.engine.View().Run(job, run).Task
	require.Contains(w, w.mesos.launched(), task)
	w.deliver(update(task, "a2", core.MesosRunning), update(task, "a2", core.MesosFinished))
	require.Equal(w, record.RunState_RUN_STATE_SUCCEEDED, w.engine.View().Run(job, run).State)
}

// requireRejected sends a request, and requires that it fails because of a quarantine.
func (w *world) requireRejected(op core.Op) *core.Error {
	w.Helper()
	var err *core.Error
	require.ErrorAs(w, w.submit(w.Context(), op).err, &err)
	require.Equal(w, core.Quarantined, err.Kind, err)
	return err
}

// killed returns the tasks of all Kill calls.
func (c *calls) killed() (tasks []string) {
	for _, call := range c.all() {
		if k, ok := call.(core.Kill); ok {
			tasks = append(tasks, k.Task)
		}
	}
	return tasks
}
