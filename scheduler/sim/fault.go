package sim

import (
	"maps"
	"time"
)

// randDuration returns a random duration below d.
func (w *world) randDuration(d time.Duration) time.Duration {
	return time.Duration(w.rng.Int64N(int64(d/time.Millisecond))) * time.Millisecond
}

func (w *world) after(d time.Duration, do func()) { w.timers.add(w.now.Add(d), do) }

// pickScheduler returns a scheduler, most often the leader.
func (w *world) pickScheduler() *schedulerProcess {
	if s := w.leader(); s != nil && !w.chance(3) {
		return s
	}
	return w.schedulers[w.rng.IntN(len(w.schedulers))]
}

func (w *world) crashScheduler() {
	s := w.pickScheduler()
	if !s.up {
		return
	}
	w.cover("scheduler dies")
	if len(s.decided) > 0 || s.append != nil {
		w.cover("leader dies with decisions not durable")
	}
	if len(s.calls) > 0 {
		w.cover("leader dies with calls not made")
	}
	s.crash()
	downFor := w.randDuration(10 * time.Second)
	if w.chance(4) {
		downFor = w.randDuration(5 * time.Minute)
	}
	w.after(downFor, func() {
		if !s.up {
			s.start()
		}
	})
}

// freezeScheduler pauses a scheduler process for up to a few minutes, after which it continues where it was. If machine
// is set, the whole machine is suspended, so its monotonic clock stops too.
func (w *world) freezeScheduler(machine bool) {
	s := w.pickScheduler()
	if !s.isRunning() {
		return
	}
	d := w.randDuration(15 * time.Second)
	if w.chance(2) {
		d = w.randDuration(3 * time.Minute)
	}
	w.trace("scheduler %d stands still for %v, its machine: %v", s.number, d, machine)
	switch {
	case s.core == nil:
	case machine:
		w.cover("leader's machine stands still")
	default:
		w.cover("leader stands still")
	}
	s.paused = true
	generation := s.generation
	w.after(d, func() {
		if !s.paused || s.generation != generation {
			return
		}
		if machine {
			s.lag += d
			s.suspended = true
			if w.chance(2) {
				s.skew -= d
			}
		}
		s.resume()
	})
}

func (s *schedulerProcess) resume() {
	s.w.trace("scheduler %d resumes", s.number)
	s.paused = false
	missed := s.missed
	s.missed = nil
	for _, do := range missed {
		do()
	}
	if s.session != nil && s.session.closed {
		s.noticeExpiryLater()
	}
}

func (w *world) handOver() {
	if s := w.leader(); s != nil && s.isRunning() && !s.journalPartitioned {
		w.cover("leader hands over")
		s.handOver()
	}
}

// partitionJournal temporarily partitions a scheduler from the journal and the election.
func (w *world) partitionJournal() {
	s := w.pickScheduler()
	if !s.up || s.journalPartitioned {
		return
	}
	d := w.randDuration(5 * time.Second)
	if w.chance(2) {
		d = w.randDuration(time.Minute)
	}
	w.trace("scheduler %d is cut off from the journal for %v", s.number, d)
	if s.core != nil {
		w.cover("leader cut off from the journal")
	}
	s.journalPartitioned = true
	w.after(d, s.reconnectJournal)
}

func (s *schedulerProcess) reconnectJournal() {
	if s.journalPartitioned {
		s.w.trace("scheduler %d reaches the journal again", s.number)
		s.journalPartitioned = false
		if s.session != nil && s.session.closed {
			s.noticeExpiryLater()
		}
	}
}

func (w *world) partitionMesos() {
	s := w.pickScheduler()
	if !s.up || s.mesosPartitioned {
		return
	}
	d := w.randDuration(2 * time.Minute)
	w.trace("scheduler %d is cut off from Mesos for %v", s.number, d)
	if s.core != nil {
		w.cover("leader cut off from Mesos")
	}
	s.mesosPartitioned = true
	w.after(d, func() { s.mesosPartitioned = false })
	if s.stream != 0 {
		s.whenRunning(func() { s.disconnect("no heartbeat") })
	}
}

// skewClock changes a scheduler's clock skew, or resets it.
func (w *world) skewClock() {
	s := w.pickScheduler()
	before := s.skew
	switch {
	case w.chance(3):
		s.skew = 0
	case w.chance(4):
		s.skew += w.randDuration(40*time.Minute) - 20*time.Minute
	case w.chance(6):
		s.skew += w.randDuration(2*maxSkew) - maxSkew
	default:
		s.skew += w.randDuration(20*time.Second) - 10*time.Second
	}
	s.skew = max(-maxSkew, min(maxSkew, s.skew))
	switch {
	case s.core == nil:
	case s.skew > before:
		w.cover("leader's clock set forward")
	case s.skew < before:
		w.cover("leader's clock set back")
	}
	w.trace("the clock of scheduler %d is wrong by %v", s.number, s.skew)
}

// maxSkew is the largest error of a clock.
const maxSkew = 3 * time.Hour

// shouldLoseResponse reports whether the response to this append is lost.
func (w *world) shouldLoseResponse() bool {
	if w.responsesToLose == 0 {
		return false
	}
	w.responsesToLose--
	return true
}

func (w *world) disconnect() {
	if s := w.pickScheduler(); s.isRunning() {
		if s.stream != 0 {
			w.cover("subscription breaks")
		}
		s.disconnect("the connection broke")
	}
}

// pickBusyAgent returns a random agent, most often one with executors.
func (w *world) pickBusyAgent() *agent {
	first := w.rng.IntN(len(w.agents))
	if w.chance(3) {
		return w.agents[first]
	}
	for i := range w.agents {
		if a := w.agents[(first+i)%len(w.agents)]; len(a.executors) > 0 {
			return a
		}
	}
	return w.agents[first]
}

// stopAgents stops an agent, or several in a large cluster. Most return soon, and some only after the master has marked
// them unreachable.
func (w *world) stopAgents() {
	n := 1
	if w.scale > 1 {
		n += w.rng.IntN(w.scale)
	}
	for range n {
		downFor := w.randDuration(20 * time.Second)
		if w.chance(3) {
			downFor = w.randDuration(20 * time.Minute)
		}
		w.stopFor(w.pickBusyAgent(), downFor)
	}
}

// rebootMachine reboots a machine, either quickly or so slowly that the master marks its agent unreachable.
func (w *world) rebootMachine() {
	a := w.pickBusyAgent()
	if !a.up {
		return
	}
	downFor := w.randDuration(60 * time.Second)
	if w.chance(3) {
		downFor = w.randDuration(10 * time.Minute)
	}
	w.stopFor(a, downFor)
	a.reboot()
}

// stopRack stops all agents of a rack for some minutes.
func (w *world) stopRack() {
	w.cover("rack lost")
	rack, downFor := w.pickBusyAgent().rack, w.randDuration(20*time.Minute)
	for _, a := range w.agents {
		if a.rack == rack {
			w.stopFor(a, downFor)
		}
	}
}

func (w *world) stopFor(a *agent, downFor time.Duration) {
	if !a.up {
		return
	}
	a.stop()
	w.after(downFor, func() {
		if !a.up {
			a.start()
		}
	})
}

func (w *world) killExecutor() {
	w.killsHolder = true
	a := w.pickBusyAgent()
	if ids := a.containerIDs(); len(ids) > 0 {
		x := a.executors[ids[w.rng.IntN(len(ids))]]
		x.crash()
	}
}

func (w *world) stopMaster() {
	if !w.masterUp {
		return
	}
	w.trace("the master is killed")
	w.cover("master fails over")
	w.masterUp = false
	w.model.StopMaster(w.now)
	for _, s := range w.schedulers {
		if stream := s.stream; stream != 0 {
			notice := func() {
				s.whenRunning(func() {
					if s.stream == stream {
						s.disconnect("the master is gone")
					}
				})
			}
			if w.chance(3) {
				w.after(w.randDuration(5*time.Second), notice)
				continue
			}
			notice()
		}
	}
	w.after(w.randDuration(10*time.Second), w.startMaster)
}

func (w *world) startMaster() {
	if !w.masterUp {
		w.trace("the master starts")
		w.masterUp = true
		w.model.StartMaster(w.now, maps.Clone(w.registry))
		for _, s := range w.schedulers { // one that has not noticed the failover may still list the agents
			s.listing.since = w.now
		}
	}
}

// heal ends all faults.
func (w *world) heal() {
	w.startMaster()
	for _, a := range w.agents {
		if !a.up {
			a.start()
		}
		a.endNeighbor()
	}
	w.responsesToLose = 0
	for _, s := range w.schedulers {
		s.skew, s.mesosPartitioned = 0, false
		if s.paused {
			s.resume()
		}
		s.reconnectJournal()
		if !s.up {
			s.start()
		}
	}
	w.model.AllowRole(furtherRole)
	w.listRole()
	w.performEffects()
}
