package core

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// activeStop returns the stop in effect for a kind of work, nil if the work is allowed.
func (s *state) activeStop(kind api.Work) *record.Stop {
	if rec := s.stops[kind]; rec.IsActive(s.now) {
		return rec
	}
	return nil
}

// StopReason describes a stop, for the requests and runs that it blocks.
func StopReason(rec *record.Stop) string {
	return fmt.Sprintf("%s are on hold, at the request of %s: %s", api.Work(rec.What).Named(), rec.By, rec.Reason)
}

// rejectIfStopped returns an error while a kind of work is stopped.
func (s *state) rejectIfStopped(kind api.Work) *Error {
	rec := s.activeStop(kind)
	if rec == nil {
		return nil
	}
	return conflict("%s; `perigee hold remove %s` ends that", StopReason(rec), kind)
}

// stop suspends kinds of work until they are resumed.
func (st *stops) stop(op StopWork, actor string) (Result, *Error) {
	for _, kind := range op.Kinds {
		st.put(&record.Stop{What: string(kind), Reason: op.Reason, By: actor, At: st.now, Until: op.Until})
	}
	return Result{Changed: true, Count: len(op.Kinds)}, nil
}

func (st *stops) put(rec *record.Stop) {
	st.stops[api.Work(rec.What)] = rec
	st.ledger.put(record.StopKey(rec.What), rec)
	st.emit(&record.Event{Type: "cluster.held", Object: rec.What, Actor: rec.By, Reason: rec.Reason})
	st.armTimer(rec)
}

// armTimer sets a timer for a stop's expiry, or for the next check of the brake.
func (st *stops) armTimer(rec *record.Stop) {
	switch {
	case rec.Until != 0:
		st.timers.add(timer{at: rec.Until, kind: timerStop})
	case rec.What == string(api.WorkReplacements):
		st.timers.add(timer{at: st.now + brakeCheckInterval, kind: timerStop})
	}
}

// resume allows kinds of work again.
func (st *stops) resume(op ResumeWork, _ string) (Result, *Error) {
	n := 0
	for _, kind := range op.Kinds {
		if st.stops[kind] != nil {
			n++
			st.end(kind, "")
		}
	}
	return Result{Changed: n > 0, Count: n}, nil
}

func (st *stops) end(kind api.Work, reason string) {
	delete(st.stops, kind)
	st.delete(record.StopKey(string(kind)))
	st.emit(&record.Event{Type: "cluster.resumed", Object: string(kind), Reason: reason})
	switch kind {
	case api.WorkReplacements:
		st.replaceAll()
	case api.WorkDeploys: // new secret versions may be waiting to be deployed
		for _, key := range slices.Sorted(maps.Keys(st.jobByKey)) {
			if j := st.jobByKey[key]; j.target().class.rollsSecrets {
				st.touch(j)
			}
		}
	}
}

func joinWorkKinds(all []api.Work) string {
	texts := make([]string, len(all))
	for i, w := range all {
		texts[i] = string(w)
	}
	return strings.Join(texts, " ")
}

// handleTimer ends the stops that have expired.
func (st *stops) handleTimer() {
	for _, kind := range slices.Sorted(maps.Keys(st.stops)) {
		if until := st.stops[kind].Until; until != 0 && until <= st.now {
			st.end(kind, "the hold expired")
		}
	}
	st.maybeReleaseBrake()
}
