package sim

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file implements the mutants.

// rewrite changes records before they become durable.
func (b *mutantState) rewrite(s *schedulerProcess, r *core.Ready) {
	for i, wr := range r.Writes {
		switch m := wr.Record.(type) {
		case *record.Job:
			before := s.w.journal.job(m.Key)
			switch now := s.wall().Unix(); {
			case s.w.opts.Mutant == MutantCronBack && m.DecidedThrough > now:
				m = proto.CloneOf(m)
				m.DecidedThrough = now
			case s.w.opts.Mutant == MutantNoRollback && before != nil && m.Deploy < before.Deploy:
				m = proto.CloneOf(m)
				m.Deploy = before.Deploy
			}
			r.Writes[i].Record = m
		case *record.Task:
			switch {
			case s.w.opts.Mutant == MutantNoDrain && m.StopAt != 0 && !m.State.Terminal() && m.KillAt > m.StopAt:
				r.Calls = append(r.Calls, core.Kill{Task: m.Id, Agent: m.Agent})
			case s.w.opts.Mutant == MutantStopEarly && s.w.journal.task(m.Id) == nil:
				b.stopEarly(s, m, r)
			}
		}
	}
}

// stopEarly stops the serving task of an instance as soon as its replacement is created.
func (b *mutantState) stopEarly(s *schedulerProcess, replacement *record.Task, r *core.Ready) {
	if replacement.Run != "" {
		return
	}
	for _, t := range s.w.journal.live.slots[slotOf(replacement)] {
		if !t.Ready || t.StopAt != 0 {
			continue
		}
		t = t.Copy()
		t.StopAt, t.KillAt, t.Ready = s.coreAt, s.coreAt, false
		t.StopReason = record.Optional(fmt.Sprintf("replaced by deploy %d", replacement.Deploy))
		r.Writes = append(r.Writes, core.Write{Key: record.TaskKey(t.Id), Record: t})
	}
}

func (b *mutantState) dedupKill(c core.Call) bool {
	k, ok := c.(core.Kill)
	if !ok {
		return true
	}
	if b.killed == nil {
		b.killed = map[string]bool{}
	}
	first := !b.killed[k.Task]
	b.killed[k.Task] = true
	return first
}

// swapEvents swaps two events of a task.
func (b *mutantState) swapEvents(r *core.Ready) {
	last := map[string]int{}
	for i, e := range r.Events {
		if !strings.HasPrefix(e.Type, "task.") {
			continue
		}
		if k, ok := last[e.Task]; ok {
			r.Events[k], r.Events[i] = r.Events[i], r.Events[k]
			return
		}
		last[e.Task] = i
	}
}

// decideLate defers writes that only change decided_through to the next core step.
func (b *mutantState) decideLate(s *schedulerProcess, r *core.Ready) {
	late := b.late
	b.late = nil
	var kept []core.Write
	for _, wr := range r.Writes {
		j, ok := wr.Record.(*record.Job)
		before, known := s.w.journal.decoded[wr.Key].(*record.Job)
		if ok && known && j.DecidedThrough != before.DecidedThrough && j.Revision == before.Revision {
			b.late = append(b.late, wr)
		} else {
			kept = append(kept, wr)
		}
	}
	r.Writes = append(late, kept...)
}

// relaunchOnRescind launches the tasks of a rescinded offer's agent a second time, on the next offer.
func (b *mutantState) relaunchOnRescind(s *schedulerProcess, events []core.Input, r *core.Ready) {
	if b.offers == nil {
		b.offers, b.accepts = map[string]string{}, map[string]core.Accept{}
	}
	for _, e := range events {
		switch e := e.(type) {
		case core.Offers:
			for _, o := range e.Offers {
				b.offers[o.ID] = o.Agent
				if len(b.relaunch) > 0 {
					r.Calls = append([]core.Call{core.Accept{Agent: o.Agent, Offers: []string{o.ID},
						Launches: b.relaunch}}, r.Calls...)
					b.relaunch = nil
				}
			}
		case core.Rescinded:
			for _, l := range b.accepts[b.offers[e.Offer]].Launches {
				if t := s.w.journal.task(l.Task); t == nil || t.State == record.TaskState_TASK_STATE_LAUNCHING {
					b.relaunch = append(b.relaunch, l)
				}
			}
		}
	}
	for _, c := range r.Calls {
		if a, ok := c.(core.Accept); ok {
			b.accepts[a.Agent] = a
		}
	}
}

// records returns the records that a leadership starts with.
func (b *mutantState) records(s *schedulerProcess) iter.Seq2[string, core.Record] {
	return func(yield func(string, core.Record) bool) {
		for key, m := range s.w.journal.all() { // freshly decoded, so that they may be changed
			switch m := m.(type) {
			case *record.Cluster:
				switch s.w.opts.Mutant {
				case MutantReuseIDs:
					m.SequenceThrough = 0
				case MutantNewFramework:
					m.FrameworkId = ""
				}
			case *record.Job:
				if s.w.opts.Mutant == MutantCronPassed && m.DecidedThrough != 0 {
					m.DecidedThrough = max(m.DecidedThrough, s.wall().Unix())
				}
			case *record.Dedication:
				if s.w.opts.Mutant == MutantForgetDedications {
					continue
				}
			case *record.Agent:
				if s.w.opts.Mutant == MutantForgetAgents {
					continue
				}
			case *record.Run:
				if s.w.opts.Mutant == MutantForgetFailures {
					m.Failures = 0
				} else if s.w.opts.Mutant == MutantForgetRunSize {
					m.Resources = nil
				}
			case *record.Task:
				m.Sized = m.Sized && s.w.opts.Mutant != MutantForgetTaskSize
			}
			if m = b.mutateWorkflowRecord(s, m); m != nil && !yield(key, m) {
				return
			}
		}
	}
}

func (b *mutantState) outcomeUnknown(s *schedulerProcess, a *pendingAppend) {
	if s.w.opts.Mutant != MutantReleaseUnknown {
		return
	}
	s.releaseOutputs(false)
	a.readys = nil
	s.append = a
}

// retryBlindly repeats an append with more steps in it. It mistakes any entry of its own at that index
// for the lost one.
func (b *mutantState) retryBlindly(s *schedulerProcess) bool {
	if s.w.opts.Mutant != MutantBlindRetry {
		return false
	}
	a := s.append
	a.readys = append(a.readys, s.decided...)
	s.decided = nil
	if existing := s.w.journal.entries[a.entry.index]; existing != nil && existing.epoch == s.epoch {
		s.applyVerdict(committed)
		return true
	}
	a.entry = &entry{epoch: s.epoch, index: a.entry.index}
	a.entry.merge(a.readys)
	s.applyVerdict(s.w.journal.append(a.entry))
	return true
}

// hideNeighbors removes what other frameworks have from a list of agents.
func hideNeighbors(in core.Input) core.Input {
	list, isList := in.(core.Agents)
	if !isList {
		return in
	}
	list.Agents = slices.Clone(list.Agents)
	for i := range list.Agents {
		list.Agents[i].Neighbors = placement.Neighbors{}
	}
	return list
}

// activateMembers adds the machines of an area to its activation.
func activateMembers(w *world, in core.Input) core.Input {
	r, _ := in.(core.Request)
	op, isActivation := r.Op.(core.ReleaseAgents)
	if !isActivation || len(op.Areas) == 0 {
		return in
	}
	for _, a := range w.agents {
		if slices.Contains(a.areas(), op.Areas[0]) {
			op.Hosts = append(op.Hosts, a.host)
		}
	}
	r.Op = op
	return r
}
