package placement

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Executor is a process on an agent that runs tasks. Each task of a service has its own. After a run, an executor
// lingers for a while, and can start the next run of its class immediately, without a new container.
type Executor struct {
	ID string
	// Task is the one that it runs, or ran last.
	Task Task
	// Exited is set when Mesos reports its end.
	Exited bool
	// KeepsLimit means that its tasks have the memory limit of the largest one so far, because Mesos may not lower a
	// container's limit and the executor sets none of its own.
	KeepsLimit bool
	// maxMemory is the most that a task can get in it, 0 for no maximum. A Docker container cannot grow: its swap limit
	// forbids that, and whenever systemd reloads, it restores the limits of `docker run`. So its CPUs are fixed, too.
	maxMemory int64
	// Info is data of the caller, which needs it to launch the next task.
	Info any
}

// idleExecutor is a lingering executor, which waits for another run.
type idleExecutor struct {
	*Executor
	class *Class
	agent *agent
	until int64 // no longer used after that, shortly before it ends by itself
	gone  bool  // it runs another task, or was dismissed
}

const (
	// Linger is how long executors wait, in ms. They are not reused in the last lingerMargin of that.
	Linger       = 30_000
	lingerMargin = 5_000
	// lingerPerCPU limits the waiting executors per CPU of an agent. Any agent may have minLingerLimit.
	lingerPerCPU   = 2
	minLingerLimit = 4
)

// canShareContainer reports whether a job's tasks behave in the container of an earlier one as they do in a new one.
func canShareContainer(spec *api.Spec, runtime Runtime) bool {
	if spec.Kind == api.KindService || spec.Isolation == api.IsolationFresh {
		return false
	}
	if spec.Image == "" {
		return true
	}
	// A container gets these when it is created. By the next run, the agent may have replaced a directory or a device.
	mapsPorts := runtime.Bridge && len(spec.Ports) > 0
	hasHostDirs := slices.ContainsFunc(spec.Volumes, func(v api.Volume) bool { return v.Host != "" })
	hasHostDevices := len(spec.Devices) > 0 || spec.Privileged
	// Such a run can change the container's cgroups, and could not stack an overlay on the one that it would get.
	mayMount := slices.ContainsFunc(spec.Capabilities, func(text string) bool {
		name, _ := api.ParseCapability(text)
		return name == "SYS_ADMIN"
	})
	return !mapsPorts && !hasHostDirs && !hasHostDevices && !mayMount
}

// ReusesExecutor reports whether the task's executor has run another task before.
func (n *TaskState) ReusesExecutor() bool { return n.reuses }

// HasQueued reports whether tasks wait that could use the executors of a class.
func (cl *Class) HasQueued() bool { return cl.waiting > 0 }

// AddLingering records that the executor of a task that ended at a time waits for another run. It returns false if
// the executor should end instead, or has done so.
func (p *Placer) AddLingering(t Task, x *Executor, ended int64) bool {
	rec, cl := t.Record(), t.Class()
	began := rec.RunningAt
	if t.Placement().reuses {
		began = rec.LaunchedAt
	}
	cl.timings.observeRun(p.now, p.now-began)
	a := p.agents[rec.Agent]
	until := ended + Linger - lingerMargin
	if a == nil || a.barred != BarredNot || x.Exited || until <= p.now {
		return false
	}
	isWanted := len(cl.lingering) < cl.waiting && (!rec.Docker || cl.queued > 0) // in Docker, mostly by the same size
	if a.lingering >= max(minLingerLimit, int(a.total.CPUs/1000)*lingerPerCPU) && !isWanted {
		return false
	}
	if rec.Docker && x.maxMemory == 0 {
		x.maxMemory = cl.requests.Memory
	}
	l := &idleExecutor{Executor: x, class: cl, agent: a, until: until}
	cl.lingering = append(cl.lingering, l)
	p.lingering = append(p.lingering, l)
	a.lingering++
	if len(a.offers) > 0 {
		p.markFresh(a)
	}
	return true
}

// AwaitsOffer reports whether an executor waits for another run on an agent without offers.
func (p *Placer) AwaitsOffer() bool {
	return slices.ContainsFunc(p.lingering, func(l *idleExecutor) bool { return !l.gone && len(l.agent.offers) == 0 })
}

// remove makes a lingering executor unavailable.
func (l *idleExecutor) remove() {
	l.gone = true
	l.agent.lingering--
	l.class.lingering = slices.DeleteFunc(l.class.lingering, func(other *idleExecutor) bool { return other == l })
}

// canResize reports whether a task of a class would get exactly its own limits in this executor. With KeepsLimit, the
// executor's last task was its largest, since it gets no smaller ones. A container gets its GPUs when it starts.
func (l *idleExecutor) canResize(cl *Class) bool {
	next, last := &cl.requests, &l.class.requests
	return cl.reuses && next.GPUs == last.GPUs && (!l.KeepsLimit || next.Memory >= last.Memory) &&
		(l.maxMemory == 0 || next.Memory <= l.maxMemory && next.CPUs == last.CPUs)
}

// reuse returns a lingering executor that can run a task of a class immediately, with its agent; nil if there is none.
// It takes the newest, so that the others can exit. With an agent, it looks only there, and ignores failures.
func (p *Placer) reuse(cl *Class, rec *record.Task, on *agent) (*agent, *Executor) {
	for i := len(cl.lingering) - 1; i >= 0; i-- {
		l := cl.lingering[i]
		if l.Exited || l.until <= p.now {
			l.remove()
			continue
		}
		isAvoided := l.agent != on
		if on == nil {
			isAvoided = l.agent.id == rec.GetAvoid() || aversionOf(rec, l.agent).isForFailures()
		}
		if len(l.agent.offers) == 0 || isAvoided || len(cl.spread) > 0 || !l.canResize(cl) {
			continue
		}
		if f := cl.rejects(l.agent); f == fits || f == byStarts {
			l.remove()
			return l.agent, l.Executor
		}
	}
	return nil, nil
}

// Expire forgets the executors that have waited long enough, and end by themselves. It returns when the
// next one expires, 0 if none waits.
func (p *Placer) Expire() int64 {
	n := 0
	for ; n < len(p.lingering) && (p.lingering[n].gone || p.lingering[n].until <= p.now); n++ {
		if !p.lingering[n].gone {
			p.lingering[n].remove()
		}
		p.lingering[n] = nil
	}
	p.lingering = p.lingering[n:]
	if len(p.lingering) == 0 {
		return 0
	}
	return p.lingering[0].until
}

// Dismissed is an executor that should end.
type Dismissed struct{ Agent, Executor string }

// Dismiss returns the waiting executors of a class that gets no more runs.
func (p *Placer) Dismiss(cl *Class) []Dismissed {
	if len(cl.lingering) == 0 {
		return nil
	}
	return p.dismiss(func(l *idleExecutor) bool { return l.class.family == cl.family })
}

// DismissOn returns the waiting executors on a machine.
func (p *Placer) DismissOn(host string) []Dismissed {
	return p.dismiss(func(l *idleExecutor) bool { return l.agent.host == host })
}

// DismissDrained returns the waiting executors on agents that are drained or deactivated in Mesos: an agent is
// drained only once they have ended.
func (p *Placer) DismissDrained() []Dismissed {
	return p.dismiss(func(l *idleExecutor) bool { return l.agent.barred == BarredDeactivated })
}

// DismissForCapacity returns the lingering executors that occupy resources while other tasks fit nowhere.
func (p *Placer) DismissForCapacity() []Dismissed {
	if len(p.lingering) == 0 ||
		!slices.ContainsFunc(p.order,
			func(l *lane) bool { return l.hasDemand() && l.class.blocked && !l.class.startsLater }) {
		return nil
	}
	return p.dismiss(func(l *idleExecutor) bool { return l.class.waiting == 0 })
}

func (p *Placer) dismiss(match func(*idleExecutor) bool) (all []Dismissed) {
	for _, l := range p.lingering {
		if !l.gone && match(l) {
			l.remove()
			all = append(all, Dismissed{Agent: l.agent.id, Executor: l.ID})
		}
	}
	return all
}
