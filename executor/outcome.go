package executor

import (
	"context"
	"log"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/artifact"
)

// A task may outlast its command by a long time: sidecars stop, hooks run, and outputs are uploaded. If the executor or
// its agent is lost meanwhile, the scheduler must not repeat the command. So a run reports its outcome in advance.

const (
	// outcomeDelay is how long processes may take to stop before the outcome is worth an update of its own.
	outcomeDelay = 250 * time.Millisecond
	// outcomeAckTimeout is how long hooks and uploads wait for the agent to store the outcome.
	outcomeAckTimeout = time.Second
)

// earlyOutcome is the outcome of a task that has not ended yet.
type earlyOutcome struct {
	outcome
	values string
}

// addTo completes a report that is being sent. Every update repeats the outcome, because a scheduler that has learned a
// later state from the master drops the earlier updates.
func (o *earlyOutcome) addTo(r *api.Report) {
	if o == nil || r.Phase == api.PhaseEnd {
		return
	}
	r.Outcome = &api.ReportedOutcome{Succeeded: o.state == agent.Finished, Message: o.message,
		Reason: strings.TrimPrefix(o.reason, "REASON_")}
	r.Values = o.values
	o.addExitTo(r)
}

func (o *outcome) addExitTo(r *api.Report) {
	if o.exit != nil {
		r.Exited, r.ExitCode = true, o.exit.Code()
	}
}

// setOutcome adds an outcome to all later updates. It returns false for an instance, an interrupted run or a fault of
// the machine, which have no result to keep.
func (t *task) setOutcome(o outcome) bool {
	if t.definition.Run == "" || o.state == agent.Killed || o.machineFault {
		return false
	}
	o.message = t.secrets.Mask(o.message)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.outcome = &earlyOutcome{outcome: o, values: t.values}
	return true
}

// reportBeforeHooks reports the outcome if hooks or uploads follow, and waits until it would survive the executor.
func (t *task) reportBeforeHooks(o outcome) {
	hasMoreWork := len(t.definition.Spec.After) > 0 || t.definition.Upload != nil
	if !t.setOutcome(o) || !hasMoreWork {
		return
	}
	t.resendStatus()
	ctx, cancel := context.WithTimeout(t.ctx, outcomeAckTimeout)
	defer cancel()
	if t.session.WaitAcked(ctx) != nil {
		log.Print("continuing before the agent has acknowledged the outcome")
	}
}

// reportIfSlow reports the outcome unless the task ends soon.
func (t *task) reportIfSlow(o outcome) {
	if t.setOutcome(o) {
		time.AfterFunc(outcomeDelay, t.resendStatus)
	}
}

// reportBeforeSidecarsStop reports the outcome of the main process. It anticipates the checks that can still fail a
// task, which are repeated once all processes have ended.
func (t *task) reportBeforeSidecarsStop(o outcome) {
	if t.definition.Run == "" || !o.selfExited || t.checkTrees((*artifact.Tree).Check) != nil {
		return
	}
	t.collectValues(&o)
	t.reportIfSlow(o)
}
