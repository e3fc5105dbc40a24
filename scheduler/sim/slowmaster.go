package sim

import (
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// slowWindow is the initial window with a slow master. It is tiny, so that a few tasks fill it.
const slowWindow = 2

// slowMaster is a leader's connection to a master that takes time for each call.
type slowMaster struct {
	busyUntil time.Time
	launches  int             // in flight in this subscription
	accepting map[string]bool // tasks whose ACCEPT has had no response
}

func (w *world) initialWindow() int {
	if w.uses(withSlowMaster) {
		return slowWindow
	}
	return 0
}

// reportResponse reports a completed call as the driver does, and may occupy the master for a while.
func (s *schedulerProcess) reportResponse(c queuedCall) {
	if !s.w.has(withSlowMaster) || s.stream == 0 {
		return
	}
	took := s.w.now.Sub(c.queuedAt).Milliseconds()
	if load := core.LoadOf(c.Call); load != (core.CallLoad{}) || took >= 1000 {
		s.inbox = append(s.inbox, core.Responded{Load: load, Took: took})
	}
	if !s.w.calm && s.w.chance(10) {
		pause := s.w.randDuration(20 * time.Second)
		s.slow.busyUntil = s.w.now.Add(pause)
		s.w.trace("the master is busy for %v", pause)
	}
}

func (s *schedulerProcess) isMasterBusy() bool { return !s.w.calm && s.w.now.Before(s.slow.busyUntil) }

// checkWindows checks a step against a separate count of the calls in flight.
func (c *checks) checkWindows(s *schedulerProcess, inputs []core.Input, ready core.Ready) {
	if !c.w.has(withSlowMaster) {
		return
	}
	m := &s.slow
	m.observeInputs(inputs)
	sent, operations := 0, 0
	for _, call := range ready.Calls {
		switch call := call.(type) {
		case core.Accept:
			operations += len(call.Operations)
			for _, id := range taskIDs(call) {
				m.accepting[id] = true
				sent++
			}
		case core.Reconcile:
			for _, t := range call.Tasks {
				if m.accepting[t.Task] {
					c.fail("no query overtakes a launch: %s is queried while its ACCEPT is in flight", t.Task)
				}
			}
		}
	}
	m.launches += sent
	if sent > 0 {
		if limit := s.core.Observe().Flow.Window.Launches; m.launches > limit {
			c.fail("launches respect their window: %d are in flight, of %d", m.launches, limit)
		}
	}
	m.launches += operations // those for one volume go together, even beyond the window
}

func (m *slowMaster) observeInputs(inputs []core.Input) {
	for _, in := range inputs {
		switch in := in.(type) {
		case core.Subscribed:
			m.launches, m.accepting = 0, map[string]bool{}
		case core.Responded:
			m.launches -= in.Load.Launches
		case core.Accepted:
			for _, id := range in.Tasks {
				delete(m.accepting, id)
			}
		}
	}
}
