package placement

import "github.com/perigee-sched/perigee/scheduler/record"

// startLimiter limits how many executors start at a time on an agent. An agent starts a few containers at a
// time, and the others wait. If an executor does not register within the agent's timeout, a minute by
// default, the agent fails it. So only as many start as will register well within that time, judging by
// earlier starts on the agent.
type startLimiter struct {
	inFlight int   // launched tasks whose executor has not registered
	limit    int   // current limit
	perStart int64 // time per start in µs, 0 while unknown
}

const (
	// maxStartLatency is how long the last of several simultaneous starts may take, in ms.
	maxStartLatency = 10_000
	// Until a start was measured, the limit is the number of CPUs, and at least initialStartLimit.
	// After that it is at least minStartLimit.
	initialStartLimit = 16
	minStartLimit     = 4
	// maxStartLimit is the highest limit, after very quick starts.
	maxStartLimit = 10_000
)

// load returns how busy an agent is with starts, in eighths of its limit. The next start
// goes where that is lowest.
func (s *startLimiter) load() int { return s.inFlight * 8 / s.limit }

// full reports whether another start has to wait.
func (s *startLimiter) full() bool { return s.inFlight >= s.limit }

// initLimit sets the limit by the agent's CPUs, in thousandths, until a start was measured.
func (s *startLimiter) initLimit(cpus int64) {
	if s.perStart == 0 {
		s.limit = max(s.limit, initialStartLimit, int(cpus/1000))
	}
}

// observe updates the time per start, given the duration in ms of the last of ahead simultaneous starts. A quick start
// is informative only if the agent was busy; a slow one always is.
func (s *startLimiter) observe(ahead int, took int64) {
	if took < maxStartLatency && ahead < s.limit/2 {
		return
	}
	perStart := max(took, 1) * 1000 / int64(ahead)
	if s.perStart > 0 {
		perStart = s.perStart + (perStart-s.perStart)/8
	}
	s.set(max(perStart, 1))
}

// set sets the time per start, 0 if unknown, and the limit that follows from it.
func (s *startLimiter) set(perStart int64) {
	s.perStart = perStart
	if perStart == 0 {
		s.limit = initialStartLimit
		return
	}
	s.limit = int(min(max(maxStartLatency*1000/perStart, minStartLimit), maxStartLimit))
}

// awaitsRegistration reports whether a launched task waits for its executor to register.
func awaitsRegistration(t *record.Task) bool {
	switch t.State {
	case record.TaskState_TASK_STATE_PENDING, record.TaskState_TASK_STATE_LAUNCHING,
		record.TaskState_TASK_STATE_STAGING:
		return !t.Started
	default:
		return false
	}
}

// Starting reports whether the executor of a task may still be starting.
func (n *TaskState) Starting() bool { return n.starting }

// FinishStart handles the end of an executor's start, successful or not. timed means that its duration is known. It
// returns the agent's time per start in µs, 0 while unknown.
func (p *Placer) FinishStart(t Task, timed bool) (perStart int64) {
	rec, state := t.Record(), t.Placement()
	a := p.agents[rec.Agent]
	if timed && state.position > 0 {
		a.starts.observe(int(state.position), p.now-rec.LaunchedAt)
	}
	p.releaseStart(t, a)
	if timed {
		t.Class().timings.observeStart(p.now, p.now-rec.LaunchedAt, state.position)
	}
	return a.starts.perStart
}

// releaseStart allows another start on an agent. Tasks that waited for it are tried in this step, or once the agent
// makes another offer.
func (p *Placer) releaseStart(t Task, a *agent) {
	n := t.Placement()
	if !n.starting {
		return
	}
	n.starting = false
	a.starts.inFlight--
	t.Class().starting--
	p.Recheck(a.id)
}
