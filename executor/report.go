package executor

import (
	"cmp"
	"encoding/json"
	"log"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/internal/build"
	"github.com/perigee-sched/perigee/internal/listing"
	"github.com/perigee-sched/perigee/internal/ping"
)

func (t *task) report(state agent.State, r api.Report, message string) {
	t.reportStatus(agent.Status{State: state, Message: message}, r)
}

// reportStatus sends an update unless a later phase was already reported.
func (t *task) reportStatus(s agent.Status, r api.Report) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.terminal || t.stopping && r.Phase != api.PhaseEnd {
		return
	}
	t.terminal = r.Phase == api.PhaseEnd
	if t.terminal {
		r.UnknownOpenings = t.unknownOpenings()
	}
	t.stopping = t.stopping || s.State == agent.Killing
	r.Lingers = r.Lingers && !t.stopping
	t.lingers = r.Lingers
	r.Sandbox, r.Program = t.config.Agent.Directory, t.program
	s.Task, s.Message = t.id, t.secrets.Mask(s.Message)
	r.Check, r.ReadyCheck = t.secrets.Mask(r.Check), t.secrets.Mask(r.ReadyCheck)
	log.Printf("%s %s", s.State, s.Message)
	if r.Phase == api.PhaseRun {
		t.startup.finish()
	}
	if !t.holdLocked(s, r) {
		t.sendLocked(s, r)
	}
}

// resendStatus resends the last update, with the outcome and any new states of sidecars and hooks.
func (t *task) resendStatus() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.terminal {
		t.sendLocked(t.lastStatus, t.lastReport)
	}
}

// reportPortProblem reports why a port of a running task is unreachable, or with "" that it no longer is. Updates carry
// the problem as their failed check, unless a health check fails.
func (t *task) reportPortProblem(problem string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lastReport.Phase == api.PhaseRun {
		log.Print(cmp.Or(problem, "no port is bound only to loopback any more"))
		t.portProblem = problem
		t.sendLocked(t.lastStatus, t.lastReport)
	}
}

// requestReplacement asks the scheduler to replace an instance within its service's availability. A run only shows the
// reason. Schedulers of all releases understand this.
func (t *task) requestReplacement(reason string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.terminal || t.stopping {
		return
	}
	log.Printf("another task should replace this one: %s", reason)
	t.replaceReason = reason
	t.lastReport.Expires = reason
	t.sendLocked(t.lastStatus, t.lastReport)
}

// isInstance reports whether the task is an instance of a service.
func (t *task) isInstance() bool {
	return t.definition.Run == "" && t.oneOffVolume(api.OneOffExec) == nil
}

// handleListing handles a framework message that lists or unlists the task, and reports whether it was one.
func (t *task) handleListing(data []byte) bool {
	if t.definition == nil {
		return false
	}
	isListed, ok := listing.Verify(data, t.definition.ExecKey)
	if !ok {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unlisted = !isListed
	if t.lastStatus.State == agent.Running {
		log.Printf("listed for routers: %t", isListed)
		t.sendLocked(t.lastStatus, t.lastReport)
	}
	return true
}

// handlePing responds to a framework message that asks for an update, and reports whether it was one.
func (t *task) handlePing(data []byte) bool {
	number, ok := ping.Decode(data)
	t.mu.Lock()
	defer t.mu.Unlock()
	if ok && t.lastStatus.State == agent.Running {
		t.lastReport.Pong = number
		t.sendLocked(t.lastStatus, t.lastReport)
	}
	return ok
}

// sendLocked sends an update. The caller holds mu.
func (t *task) sendLocked(s agent.Status, r api.Report) {
	r.Processes = nil
	if t.processes != nil {
		if changed := t.processes.takeIfChanged(); changed != nil {
			for i := range changed {
				changed[i].Message = t.secrets.Mask(changed[i].Message)
				changed[i].Check = t.secrets.Mask(changed[i].Check)
			}
			r.Processes = changed
		}
	}
	t.lastStatus, t.lastReport = s, r
	if t.unlisted && s.State == agent.Running {
		s.State = agent.Starting
	}
	r.Executor = api.ExecutorVersion{Version: build.Version, Protocol: api.ProtocolCurrent}
	r.Coalesced = t.held.take()
	r.SkipHealthUntil = t.healthSkip.until
	r.TrustDigest = t.trust.Get().Digest()
	r.PeakMemory, r.SharedMemory = t.memoryUsage.peak, t.memoryUsage.shared
	t.reportedMemory = t.memoryUsage
	t.startup.addTo(&r, s.Message)
	t.outcome.addTo(&r)
	if r.Phase == api.PhaseRun {
		r.Check = cmp.Or(r.Check, t.portProblem)
		r.SecretsProblem = strings.Join(t.blockedSecrets, "; ")
		r.FilesProblem = t.filesProblem
		r.AnswersPings = t.definition.Run == ""
		if t.isInstance() { // the scheduler may have dropped the first request as stale
			r.Expires = t.replaceReason
		}
	}
	var err error
	s.Data, err = json.Marshal(r)
	if err != nil {
		panic(err) // cannot happen for a struct of strings and numbers
	}
	t.send(s)
}
