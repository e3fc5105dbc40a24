package directory

import (
	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Instance returns the host and ports of a service's instance, whether or not it is ready, and whether the instance
// exists. While no task of it is placed, it has the host of its persistent volumes, or none.
func (d *Directory) Instance(job string, number uint32) (discovery.Instance, bool) {
	v, instance := d.view(), discovery.Instance{Instance: int(number)}
	t := d.currentTasks(v, job)[number]
	if t != nil {
		instance.Host, instance.Ports = t.Host, d.specs.Get(v.Deploy(job, t.Deploy)).NamedPorts(t.Ports)
	}
	v.JobVolumes(job, func(r *record.Volume) bool {
		if instance.Host == "" && r.Instance == number && r.IsAttached() && r.Orphaned == "" {
			instance.Host = r.Host
		}
		return instance.Host == ""
	})
	return instance, t != nil || instance.Host != ""
}

// currentTasks returns the task that stands for each instance of a service. It is computed only for jobs whose instances
// are queried, and cached until the job changes.
func (d *Directory) currentTasks(v *engine.View, job string) map[uint32]*record.Task {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := v.Job(job)
	i, found := d.find(job)
	if r == nil || !found {
		return nil
	}
	e := &d.jobs[i]
	if *e = d.updateEntry(v, r, *e); e.tasks != nil {
		return e.tasks
	}
	e.tasks = map[uint32]*record.Task{}
	v.JobTasks(job, "", func(t *record.Task) bool {
		best := e.tasks[t.Instance]
		if t.Run == "" && !t.State.Terminal() && (best == nil || rank(v, r, t) > rank(v, r, best)) {
			e.tasks[t.Instance] = t
		}
		return true
	})
	return e.tasks
}

// rank orders the tasks of one instance. Its name stays with a task that serves until the replacement takes over.
func rank(v *engine.View, r *record.Job, t *record.Task) int {
	switch {
	case t.State == record.TaskState_TASK_STATE_PENDING:
		return 0
	case v.Route(r, t).IsEndpoint:
		return 4
	case t.State == record.TaskState_TASK_STATE_UNREACHABLE:
		return 1
	case t.StopAt != 0:
		return 2
	}
	return 3
}
