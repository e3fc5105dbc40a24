package capacity

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// State is the input of an estimate.
type State struct {
	Tasks func(yield func(*record.Task) bool) // all retained tasks, live and ended
	// Settled is the sum of the service instances, with their executors, that Tasks omits. None of them may be on an
	// agent that is set aside. Only Queue supports it.
	Settled  placement.Amounts
	Spec     func(job string, deploy uint32) *api.Spec
	Deploy   func(job string, number uint32) *record.Deploy
	Volumes  func(yield func(*record.Volume) bool) // nil if there are none
	Observed *core.Observed
	Now      int64 // Unix ms
}

// rateWindow is how far back runs count for the arrival rate, in ms. Finished tasks are retained for as long.
const rateWindow = 3600_000

// load is the demand of all tasks over a horizon.
type load struct {
	horizon   int64 // ms
	lanes     []*lane
	groups    map[groupKey]*group
	busy      demand // of launched tasks on the shared capacity, until the horizon
	arriving  demand // of runs that will be started, at the rate of the last hour
	durations map[string]*average

	// The tasks of per-agent services are only in these two: by agent, and one of the newest deploy of each job.
	perAgent     map[string]overhead
	perAgentJobs map[string]*record.Task

	setAside    map[string]*placement.Status // by agent; see IsSetAside
	usedInRoles map[string]placement.Amounts // by the tasks of further roles, by agent

	homes       map[instanceKey]bool // instances with persistent volumes
	volumeHosts map[string]bool

	delayed, unreachable int
	running              []*record.Task // launched and live

	// Set by index: running by agent, and that of services by job.
	hosted, services map[string][]*record.Task
}

// demand is an amount of resources times milliseconds. It would overflow an int64 on large clusters.
type demand struct{ cpus, memory, disk, gpus float64 }

func (n *demand) add(a placement.Amounts, ms float64) {
	n.cpus, n.memory = n.cpus+float64(a.CPUs)*ms, n.memory+float64(a.Memory)*ms
	n.disk, n.gpus = n.disk+float64(a.Disk)*ms, n.gpus+float64(a.GPUs)*ms
}

// share returns the ratio of the demand to the supply that total provides in ms, for the scarcest resource.
func (n demand) share(total placement.Amounts, ms float64) float64 {
	ratio := 0.0
	for _, r := range []struct {
		need   float64
		supply int64
	}{{n.cpus, total.CPUs}, {n.memory, total.Memory}, {n.disk, total.Disk}, {n.gpus, total.GPUs}} {
		if r.need > 0 && r.supply > 0 {
			ratio = max(ratio, r.need/(float64(r.supply)*ms))
		}
	}
	return ratio
}

// average accumulates the durations of a job's runs.
type average struct{ sum, n int64 }

type laneKey struct {
	job     string
	deploy  uint32
	size    api.Resources
	hasHome bool // its tasks wait for the agents of their persistent volumes
	// Its tasks wait after a failure of their own. Replacements of lost tasks may be delayed too, but need machines.
	inBackoff bool
}

// lane is a set of pending tasks with the same requirements.
type lane struct {
	laneKey
	spec     *api.Spec
	needs    placement.Amounts // with the executor
	tasks    int
	isCapped bool  // its job has reached its max_running
	oldest   int64 // when the first was created
}

type groupKey struct{ job, group string }

type group struct {
	groupKey
	tasks  int
	oldest int64
}

// measure adds up the demand of all tasks over a horizon, in ms.
func measure(s *State, horizon int64) *load {
	l := &load{
		horizon:      horizon,
		perAgent:     map[string]overhead{},
		perAgentJobs: map[string]*record.Task{},
		groups:       map[groupKey]*group{},
		durations:    map[string]*average{},
	}
	l.addVolumes(s)
	l.indexSetAside(s)
	lanes := map[laneKey]*lane{}
	var recent []*record.Task
	s.Tasks(func(t *record.Task) bool {
		if t.Run != "" && t.CreatedAt > s.Now-rateWindow && t.Attempt == 1 &&
			t.State != record.TaskState_TASK_STATE_PENDING {
			recent = append(recent, t)
		}
		switch {
		case t.State == record.TaskState_TASK_STATE_PENDING:
			l.addPending(s, lanes, t)
		case t.IsPresumedLost(): // its replacement counts
		case t.State.Terminal():
			if t.Run != "" && t.RunningAt != 0 &&
				(t.State == record.TaskState_TASK_STATE_FINISHED || t.State == record.TaskState_TASK_STATE_FAILED) {
				a := l.durations[t.Job]
				if a == nil {
					a = new(average)
					l.durations[t.Job] = a
				}
				a.sum, a.n = a.sum+t.EndedAt-t.RunningAt, a.n+1
			}
		default:
			if t.State == record.TaskState_TASK_STATE_UNREACHABLE {
				l.unreachable++
			}
			if l.roleOf(s, t) != "" {
				l.usedInRoles[t.Agent] = l.usedInRoles[t.Agent].Plus(needsOf(s, t))
			}
			if t.Pin != "" {
				l.addPerAgent(s, t)
				break
			}
			l.running = append(l.running, t)
		}
		return true
	})
	l.busy.add(s.Settled, float64(horizon))
	needs := needsCache{state: s}
	for _, t := range l.running {
		if t.State != record.TaskState_TASK_STATE_UNREACHABLE && l.usesShared(s, t) {
			l.busy.add(needs.of(t), float64(min(l.remainingTime(t, s.Now), horizon)))
		}
	}
	for _, t := range recent {
		if l.usesShared(s, t) {
			l.arriving.add(needs.of(t), float64(min(l.duration(t.Job), horizon))*float64(horizon)/rateWindow)
		}
	}
	return l
}

func (l *load) index() {
	l.hosted, l.services = map[string][]*record.Task{}, map[string][]*record.Task{}
	for _, t := range l.running {
		l.hosted[t.Agent] = append(l.hosted[t.Agent], t)
		if t.Run == "" {
			l.services[t.Job] = append(l.services[t.Job], t)
		}
	}
}

// addPending adds a pending task to its lane and group.
func (l *load) addPending(s *State, lanes map[laneKey]*lane, t *record.Task) {
	if t.NotBefore > s.Now+l.horizon {
		return
	}
	if t.NotBefore > s.Now {
		l.delayed++
	}
	inBackoff := t.NotBefore > s.Now && t.QuickFailures > 0
	key := laneKey{t.Job, t.Deploy, t.Requests(), l.homes[instanceKey{t.Job, t.Instance}], inBackoff}
	w := lanes[key]
	if w == nil {
		spec := s.Spec(t.Job, t.Deploy)
		if spec == nil {
			return
		}
		left, limited := s.Observed.Launchable[t.Job]
		w = &lane{laneKey: key, spec: spec, needs: needsOf(s, t), oldest: t.CreatedAt, isCapped: limited && left == 0}
		lanes[key], l.lanes = w, append(l.lanes, w)
	}
	w.tasks, w.oldest = w.tasks+1, min(w.oldest, t.CreatedAt)
	gk := groupKey{t.Job, t.Group}
	g := l.groups[gk]
	if g == nil {
		g = &group{groupKey: gk, oldest: t.CreatedAt}
		l.groups[gk] = g
	}
	g.tasks, g.oldest = g.tasks+1, min(g.oldest, t.CreatedAt)
}

// needsOf returns the resources that a task needs, including its executor.
func needsOf(s *State, t *record.Task) placement.Amounts {
	return placement.AmountsOf(t.Requests()).Plus(s.Observed.Overhead)
}

// needsCache remembers the last result of needsOf, which consecutive tasks mostly share.
type needsCache struct {
	state *State
	key   laneKey
	needs placement.Amounts
}

func (c *needsCache) of(t *record.Task) placement.Amounts {
	if key := (laneKey{job: t.Job, deploy: t.Deploy, size: t.Requests()}); key != c.key {
		c.key, c.needs = key, needsOf(c.state, t)
	}
	return c.needs
}

const forever = int64(1) << 50

// duration returns the average duration of a job's runs in ms, or forever if none has ended yet.
func (l *load) duration(job string) int64 {
	if a := l.durations[job]; a != nil {
		return max(a.sum/a.n, 1)
	}
	return forever
}

// remainingTime returns how long a launched task will probably run, in ms.
func (l *load) remainingTime(t *record.Task, now int64) int64 {
	avg := l.duration(t.Job)
	switch {
	case t.Run == "" || avg == forever:
		return forever
	case t.RunningAt == 0:
		return avg
	}
	return max(avg-(now-t.RunningAt), avg/10) // a run that exceeds the average will probably continue for a while
}

// blocker returns why no machine would help a lane, whatever its size; "" if one might.
func (w *lane) blocker() string {
	if w.spec.PerAgent {
		return "each instance of a per-agent service waits for its own agent"
	}
	if w.hasHome {
		return "each instance waits for the agent of its persistent volume"
	}
	if w.isCapped {
		return "the job has reached its max_running"
	}
	return ""
}
