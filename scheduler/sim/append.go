package sim

import (
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// pendingAppend is a journal append in progress, with the results of the core steps that wait for it.
type pendingAppend struct {
	entry   *entry
	readys  []core.Ready
	unknown bool // its response was lost: it may or may not be durable
}

// advanceAppend starts the next append, or continues the one in progress.
func (s *schedulerProcess) advanceAppend() bool {
	switch {
	case s.append != nil && s.append.unknown:
		return s.resolveAppend()
	case s.append != nil:
		return s.finishAppend()
	case len(s.decided) == 0:
		return false
	}
	n := 1 + s.w.rng.IntN(len(s.decided))
	s.append = &pendingAppend{readys: s.decided[:n:n], entry: &entry{epoch: s.epoch, index: s.index + 1}}
	s.decided = s.decided[n:]
	s.append.entry.merge(s.append.readys)
	if len(s.append.entry.writes)+len(s.append.entry.events) == 0 {
		s.releaseOutputs(true)
	}
	return true
}

// merge adds the events and writes of some steps. Of each record, it keeps only the last write.
func (e *entry) merge(readys []core.Ready) {
	index := map[string]int{}
	e.leftToHistory = map[string]bool{}
	for _, r := range readys {
		e.events = append(e.events, r.Events...)
		for _, m := range r.Finished {
			e.leftToHistory[record.KeyOf(m)] = true
		}
		for _, wr := range r.Writes {
			i, seen := index[wr.Key]
			if !seen {
				index[wr.Key] = len(e.writes)
				e.writes = append(e.writes, wr)
				continue
			}
			e.writes[i] = wr
		}
	}
}

// finishAppend decides the outcome of the append in progress.
func (s *schedulerProcess) finishAppend() bool {
	a := s.append
	if s.session.closed && !s.journalPartitioned && s.w.chance(2) {
		s.depose("its session expired, says the journal")
		return true
	}
	if s.journalPartitioned || s.w.shouldLoseResponse() {
		s.loseResponse(a, s.w.chance(2))
		return true
	}
	s.applyVerdict(s.w.journal.append(a.entry))
	return true
}

// loseResponse drops the response to an append. The entry may be durable, become durable later, or never.
func (s *schedulerProcess) loseResponse(a *pendingAppend, arrives bool) {
	w := s.w
	w.trace("scheduler %d: the outcome of entry %d is unknown", s.number, a.entry.index)
	a.unknown = true
	switch {
	case arrives:
		w.journal.append(a.entry)
	case w.chance(2):
		w.timers.add(w.now.Add(time.Duration(w.rng.IntN(10_000))*time.Millisecond), func() {
			present := w.journal.entries[a.entry.index] == a.entry
			// It is fenced if another leader has taken over by then.
			if w.journal.append(a.entry) == committed && !present {
				w.cover("unknown append arrives late")
			}
		})
	}
	w.users.requeue(s)
	s.mutant.outcomeUnknown(s, a)
}

// resolveAppend retries an append whose outcome is unknown.
func (s *schedulerProcess) resolveAppend() bool {
	switch {
	case s.journalPartitioned:
		return false
	case s.session.closed && s.w.chance(2):
		s.depose("its session expired while the outcome of an append was unknown")
		return true
	case s.w.chance(3):
		return true // not yet
	}
	if s.mutant.retryBlindly(s) {
		return true
	}
	present := s.w.journal.entries[s.append.entry.index] == s.append.entry
	v := s.w.journal.append(s.append.entry)
	switch {
	case v == fenced:
		s.w.cover("unknown append was fenced by another leader")
	case present:
		s.w.cover("unknown append was durable")
	default:
		s.w.cover("unknown append was absent")
	}
	s.applyVerdict(v)
	return true
}

// applyVerdict commits the pending append, or deposes the leader if the append was fenced.
func (s *schedulerProcess) applyVerdict(v verdict) {
	if v == fenced {
		s.w.cover("leader is deposed by the fence")
		s.depose("it is fenced")
		return
	}
	s.index = s.append.entry.index
	s.written = append(s.written, stepAt{s.index, s.append.readys[len(s.append.readys)-1].Step})
	s.releaseOutputs(false)
}

// releaseOutputs queues the calls, replies and outgoing requests that waited for the pending append. bare is true if
// nothing was written.
func (s *schedulerProcess) releaseOutputs(bare bool) {
	for _, r := range s.append.readys {
		for _, c := range r.Calls {
			s.calls = append(s.calls, queuedCall{c, bare || len(r.Writes) == 0, s.w.now})
		}
		s.replies = append(s.replies, r.Replies...)
		s.gateQueries = append(s.gateQueries, r.GateQueries...)
		s.upstreamChanges = append(s.upstreamChanges, r.Upstreams...)
		for _, p := range r.Preflights {
			s.checkSystem(p)
		}
	}
	s.append = nil
}
