package placement

import (
	"iter"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Two tasks that check the same port of a host by number would answer each other's checks. Within a job, a limit keeps
// them apart. Towards other jobs, a checked port is like a fixed port, except that Mesos does not have to offer it.

// checkedPortsOf returns the ports of the host that a spec checks by number.
func checkedPortsOf(spec *api.Spec) (ports []uint32) {
	if spec.NetworkMode() != api.NetworkHost {
		return nil
	}
	checks := []*api.Health{spec.Health, spec.Ready.Check()}
	for _, c := range spec.Sidecars {
		checks = append(checks, c.Health)
	}
	for _, check := range checks {
		if port := uint32(check.PortNumber()); port != 0 && !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	return ports
}

// checker is a launched task that checks a port of its agent.
type checker struct {
	job  string
	port uint32
}

// countCheckers adds a task that checks ports if n is positive, and otherwise removes it.
func (a *agent) countCheckers(job string, ports []uint32, n int) {
	for _, port := range ports {
		if c := (checker{job, port}); n > 0 {
			a.checkers = append(a.checkers, c)
		} else if i := slices.Index(a.checkers, c); i >= 0 {
			a.checkers = slices.Delete(a.checkers, i, i+1)
		}
	}
}

// checkerOf returns another job that checks a port of an agent, or "". Against a bound class, a reservation counts only
// if it outranks the class, or two reservations on one agent would block each other forever.
func (cl *Class) checkerOf(a *agent, port uint32) string {
	for _, c := range a.checkers {
		if c.port == port && c.job != cl.Job {
			return c.job
		}
	}
	for _, r := range a.reservations() {
		counts := cl.binding == nil && !r.yieldsTo(cl, a) || r.class.Production && !cl.Production
		if counts && r.At.Job != cl.Job && slices.Contains(r.class.checkedPorts, port) {
			return r.At.Job
		}
	}
	return ""
}

// rivalFor returns another job that would answer a class's checks of a port of an agent, or "".
func (cl *Class) rivalFor(a *agent, port uint32) string {
	if owner := cl.ownerOf(a, port); owner != cl.Job {
		return owner
	}
	return ""
}

// CountChecks marks the ports that live tasks check as taken. It reads the tasks only if the spec names port numbers.
// specOf may return nil.
func (t *Trial) CountChecks(tasks iter.Seq[*record.Task], specOf func(*record.Task) *api.Spec) {
	if !t.class.namesPorts() {
		return
	}
	type deploy struct {
		job    string
		number uint32
	}
	checked := map[deploy][]uint32{}
	for task := range tasks {
		a, key := t.placer.agents[task.Agent], deploy{task.Job, task.Deploy}
		if a == nil || task.State.Terminal() {
			continue
		}
		ports, known := checked[key]
		if !known {
			if spec := specOf(task); spec != nil {
				ports = checkedPortsOf(spec)
			}
			checked[key] = ports
		}
		a.countCheckers(task.Job, ports, 1)
	}
}
