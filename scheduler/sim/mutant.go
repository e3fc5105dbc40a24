package sim

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Mutant is a deliberate bug in a scheduler, injected around its core or into the core's inputs and outputs, to verify
// that the invariants detect it.
type Mutant string

// The mutants break the order of effects, leadership, appends, tasks, crons and runs, histories, agents
// and events, or deploys.
const (
	MutantNone Mutant = ""

	MutantCallEarly      Mutant = "calls before the journal"
	MutantAcknowledge    Mutant = "acknowledges before the journal"
	MutantAckUnwritten   Mutant = "acknowledges an end that is not written"
	MutantReplyEarly     Mutant = "answers before the journal"
	MutantForgetReplies  Mutant = "answers are not kept for a retry"
	MutantForgetEntry    Mutant = "a lost entry"
	MutantNoFence        Mutant = "no fence"
	MutantSubscribe      Mutant = "SUBSCRIBE without a fenced append"
	MutantDeadline       Mutant = "calls after the lease's deadline"
	MutantStaleMemory    Mutant = "leads again without loading"
	MutantReuseIDs       Mutant = "ids are given out again after a failover"
	MutantNewFramework   Mutant = "a new framework after a failover"
	MutantBlindRetry     Mutant = "an unknown append is retried blindly"
	MutantReleaseUnknown Mutant = "effects of an unknown append are released"

	MutantRelaunch     Mutant = "launches again on a rescind"
	MutantForgetStrays Mutant = "no KILL of a task that returned"
	MutantNoKillRetry  Mutant = "a KILL is sent once"
	MutantNoDrain      Mutant = "a KILL does not wait for the drain"
	MutantNoReconcile  Mutant = "never reconciles"
	MutantNeverAck     Mutant = "never acknowledges"
	MutantHoard        Mutant = "declines no offer"

	MutantCronLate       Mutant = "a cron instant is decided after its launch"
	MutantCronBack       Mutant = "decided_through follows a clock that was set back"
	MutantCronEarly      Mutant = "crons do not wait for a clock that was set back"
	MutantCronPassed     Mutant = "instants of an outage are passed over"
	MutantForgetFailures Mutant = "failures are forgotten after a failover"
	MutantForgetRunSize  Mutant = "the resources of a run are forgotten after a failover"
	MutantForgetTaskSize Mutant = "a pending task has its job's size after a failover"

	MutantHistoryAhead Mutant = "finished work goes before histories have it"

	MutantStaleList     Mutant = "a list of agents undoes what came after it"
	MutantOmitRecovered Mutant = "agents that are not back yet are left out"
	MutantForgetAgents  Mutant = "agents are forgotten after a failover"
	MutantEventOrder    Mutant = "events of a task out of order"

	MutantNoRestoreGrace Mutant = "launches beside strays after a restore"

	MutantReadyEarly Mutant = "ready without a health check"
	MutantStopEarly  Mutant = "a deploy stops what serves before its replacement does"
	MutantNoRollback Mutant = "a deploy that is rolled back stays wanted"

	MutantForgetApart       Mutant = "apart is forgotten after a failover"
	MutantForgetConstraints Mutant = "constraints are forgotten after a failover"

	MutantActivateArea Mutant = "the activation of an area ends its machines' own holds"

	MutantForgetDedications Mutant = "dedications are forgotten after a failover"
	MutantNoSuppress        Mutant = "a further role is never suppressed"
	MutantHideNeighbors     Mutant = "other frameworks are left out of a list of agents"
)

// mutantState is the additional state of a mutant.
type mutantState struct {
	staleCore *core.Core             // MutantStaleMemory: of the previous leadership
	late      []core.Write           // MutantCronLate: for the next entry
	offers    map[string]string      // MutantRelaunch: agents by offer
	accepts   map[string]core.Accept // the last one, by agent
	relaunch  []core.Launch          // to launch on the next offer
	killed    map[string]bool        // MutantNoKillRetry
}

// mutateInputs changes the inputs of the core.
func (b *mutantState) mutateInputs(s *schedulerProcess, events []core.Input) []core.Input {
	switch s.w.opts.Mutant {
	case MutantReadyEarly:
		return slices.Collect(func(yield func(core.Input) bool) {
			for _, e := range events {
				if u, ok := e.(core.Update); ok && u.State == core.MesosRunning && u.Report != nil {
					report, healthy := *u.Report, true
					report.Successes = 1
					u.Healthy, u.Report = &healthy, &report
					e = u
				}
				if !yield(e) {
					return
				}
			}
		})
	case MutantStaleList:
		return slices.DeleteFunc(slices.Clone(events), func(e core.Input) bool {
			_, ok := e.(core.ListingAgents)
			return ok
		})
	case MutantOmitRecovered:
		events = slices.Clone(events)
		for i, e := range events {
			if list, ok := e.(core.Agents); ok {
				events[i] = core.Agents{Agents: list.Agents}
			}
		}
	case MutantHideNeighbors:
		events = slices.Clone(events)
		for i, e := range events {
			events[i] = hideNeighbors(e)
		}
	case MutantActivateArea:
		events = slices.Clone(events)
		for i, e := range events {
			events[i] = activateMembers(s.w, e)
		}
	case MutantCronEarly:
		return slices.DeleteFunc(slices.Clone(events), func(e core.Input) bool {
			_, ok := e.(core.ClockBehind)
			return ok
		})
	}
	return events
}

// mutateOutput changes the output of the core.
func (b *mutantState) mutateOutput(s *schedulerProcess, events []core.Input, r *core.Ready) {
	switch s.w.opts.Mutant {
	case MutantNone:
	case MutantCallEarly:
		b.sendEarly(s, r, func(core.Call) bool { return true })
	case MutantAcknowledge:
		b.sendEarly(s, r, isCall[core.Acknowledge])
	case MutantSubscribe:
		b.sendEarly(s, r, isCall[core.Subscribe])
	case MutantReplyEarly:
		s.replies = append(s.replies, r.Replies...)
		r.Replies = nil
	case MutantForgetReplies:
		b.dropWrites(r, func(wr core.Write) bool { _, ok := wr.Record.(*record.IdempotentReply); return ok })
	case MutantAckUnwritten:
		b.dropWrites(r, func(wr core.Write) bool { t, ok := wr.Record.(*record.Task); return ok && t.State.Terminal() })
	case MutantForgetStrays:
		b.filterCalls(r, func(c core.Call) bool {
			k, ok := c.(core.Kill)
			return !ok || s.w.journal.live.byKey[record.TaskKey(k.Task)] != nil
		})
	case MutantNoReconcile:
		b.filterCalls(r, func(c core.Call) bool { return !isCall[core.Reconcile](c) })
	case MutantNeverAck:
		b.filterCalls(r, func(c core.Call) bool { return !isCall[core.Acknowledge](c) })
	case MutantHoard:
		b.filterCalls(r, func(c core.Call) bool { return !isCall[core.Decline](c) })
	case MutantNoSuppress:
		b.filterCalls(r, func(c core.Call) bool { return c != core.Suppress{Role: furtherRole} })
	case MutantNoKillRetry:
		b.filterCalls(r, b.dedupKill)
	case MutantRelaunch:
		b.relaunchOnRescind(s, events, r)
	case MutantCronLate:
		b.decideLate(s, r)
	case MutantEventOrder:
		b.swapEvents(r)
	case MutantNoReason:
		b.clearReasons(r)
	default:
		b.rewrite(s, r)
	}
}

func isCall[C core.Call](c core.Call) bool { _, ok := c.(C); return ok }

// sendEarly sends calls before the step is durable.
func (b *mutantState) sendEarly(s *schedulerProcess, r *core.Ready, match func(core.Call) bool) {
	b.filterCalls(r, func(c core.Call) bool {
		if match(c) {
			s.calls = append(s.calls, queuedCall{Call: c})
			return false
		}
		return true
	})
}

// dropWrites drops writes.
func (b *mutantState) dropWrites(r *core.Ready, match func(core.Write) bool) {
	r.Writes = slices.DeleteFunc(slices.Clone(r.Writes), match)
}

func (b *mutantState) filterCalls(r *core.Ready, keep func(core.Call) bool) {
	var kept []core.Call
	for _, c := range r.Calls {
		if keep(c) {
			kept = append(kept, c)
		}
	}
	r.Calls = kept
}
