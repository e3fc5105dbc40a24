package sim

import (
	"fmt"
	"time"

	mesosevent "github.com/mesos/mesos-go/api/v1/lib/scheduler"

	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/mesos"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// schedulerProcess is one scheduler: the real core while it leads, and a simulation of the engine, the lease and the
// driver. It works in small increments, so that it can crash or pause between any two.
type schedulerProcess struct {
	w          *world
	number     int
	generation int // number of processes started

	up                 bool
	paused             bool          // stopped by a signal, or with its machine
	journalPartitioned bool          // partitioned from the journal and the election
	mesosPartitioned   bool          // partitioned from Mesos
	skew               time.Duration // of its clock
	lag                time.Duration // of its monotonic clock, which stops while the machine is suspended
	missed             []func()      // events that occurred while it was paused

	session *session
	renewed time.Time // when its session was last renewed, by its monotonic clock
	history history
	leadership
}

// leadership is the state that a scheduler loses when it no longer leads.
type leadership struct {
	core         *core.Core // nil while it does not lead
	knowledge    *knowledge
	reloads      bool // its core must be replaced once its steps are durable
	translator   *mesos.Translator
	epoch, index uint64 // of the leadership, and of the last entry that it knows
	elected      bool   // it knows that it was elected
	suspended    bool   // its machine was suspended, so its deadline means nothing

	stream    model.StreamID    // 0 while not subscribed
	late      *mesosevent.Event // delayed event that is being delivered
	uuid      string
	listing   listing // of agents
	reconnect bool    // Connecting is due
	slow      slowMaster

	inbox           []core.Input   // arrived, not processed yet
	decided         []core.Ready   // not durable
	append          *pendingAppend // in progress
	calls           []queuedCall   // released, not performed
	replies         []core.Reply   // durable, not sent
	gateQueries     []core.GateQuery
	upstreamChanges []core.ChangeUpstreams
	wakeAt          int64
	instant         int64 // of the next cron, by the wall clock
	clock           *clock
	coreAt          int64    // time of the core's last step
	behind          int64    // the last ClockBehind
	leapt           bool     // its clock leapt ahead
	written         []stepAt // the durable steps
	mutant          mutantState
}

// queuedCall is a call that may be sent to Mesos.
type queuedCall struct {
	core.Call
	bare     bool // no write precedes it
	queuedAt time.Time
}

func (s *schedulerProcess) isRunning() bool { return s.up && !s.paused }

// wall returns the time of its wall clock, and mono that of its monotonic clock.
func (s *schedulerProcess) wall() time.Time { return s.w.now.Add(s.skew) }
func (s *schedulerProcess) mono() time.Time { return s.w.now.Add(-s.lag) }

// now returns the core's time, and how far the wall clock is behind it.
func (s *schedulerProcess) now() (at, behind int64) { return s.clock.now(s.wall(), s.mono()) }

// start starts a process, which then stands for election.
func (s *schedulerProcess) start() {
	s.generation++
	s.up, s.paused, s.missed = true, false, nil
	s.session = s.w.election.join(s)
	s.w.trace("scheduler %d starts, generation %d", s.number, s.generation)
}

// crash kills the process. Its session stays open until it expires.
func (s *schedulerProcess) crash() {
	s.w.trace("scheduler %d dies: %d steps not durable, %d calls not performed", s.number, len(s.decided), len(s.calls))
	s.dropLeadership()
	s.up, s.paused, s.missed = false, false, nil
}

// dropLeadership ends a leadership: steps that are not durable are lost.
func (s *schedulerProcess) dropLeadership() {
	if s.stream != 0 {
		s.w.model.Closed(s.w.now, s.stream)
		clear(s.w.checks.offers.held)
	}
	s.leadership = leadership{}
	s.w.users.requeue(s)
}

// handOver immediately ends a leadership and its session.
func (s *schedulerProcess) handOver() {
	s.w.trace("scheduler %d hands over", s.number)
	s.dropLeadership()
	s.w.election.close(s.session)
	s.session = s.w.election.join(s)
}

// depose ends a leadership that the scheduler has lost.
func (s *schedulerProcess) depose(reason string) {
	s.w.trace("scheduler %d is deposed: %s", s.number, reason)
	prevCore := s.core
	s.dropLeadership()
	if s.w.opts.Mutant == MutantStaleMemory {
		s.mutant.staleCore = prevCore
	}
	s.w.election.close(s.session)
	s.session = s.w.election.join(s)
}

// noticeExpiryLater makes the process discover, after a delay, that its session has expired.
func (s *schedulerProcess) noticeExpiryLater() {
	s.w.timers.add(s.w.now.Add(time.Duration(s.w.rng.IntN(2000))*time.Millisecond), func() {
		if s.isRunning() && !s.journalPartitioned && s.session != nil && s.session.closed {
			s.depose("its session expired")
		}
	})
}

// campaign takes the next step towards leadership: it learns that it was elected, or raises the epoch
// and loads the durable state.
func (s *schedulerProcess) campaign() bool {
	switch {
	case s.journalPartitioned || s.session == nil || s.session.closed || s.w.election.first() != s.session:
		return false
	case !s.elected:
		s.elected = true
		return true
	}
	epoch, index, ok := s.w.journal.lead(s.session)
	if !ok {
		return false
	}
	c, cfg := s.mutant.staleCore, s.w.config()
	if c == nil {
		var err error
		c, err = core.Load(cfg, s.mutant.records(s))
		if err != nil {
			panic(violation(fmt.Sprintf("the state cannot be loaded: %v", err)))
		}
	}
	s.leadership = leadership{core: c, epoch: epoch, index: index, written: []stepAt{{index, core.HistoryLoaded}},
		reconnect: true, clock: newClock(s.wall(), s.mono()), knowledge: newKnowledge(s.w),
		translator: mesos.NewTranslator(mesos.Options{
			Framework: mesos.FrameworkOptions{GPUs: true, Role: ownRole, FurtherRoles: cfg.Roles.Listed()},
			Executor:  mesos.ExecutorOptions{URL: "http://scheduler/executor", SHA256: zeroDigest},
		})}
	s.coverTakeover()
	s.w.trace("scheduler %d leads at journal index %d, epoch %d", s.number, index, epoch)
	s.step(core.Elected{Scheduler: fmt.Sprint("s", s.number), Incarnation: "siml"})
	if s.w.has(withBalancer) {
		s.listUpstreams()
	}
	return true
}

func (w *world) config() core.Config {
	cfg := core.Config{Overhead: overhead, ReplaceAfter: 2 * 60_000, Preflights: true,
		Policy: admit.Policy{Balancer: true, Vault: true, Identity: true, DefaultUser: "nobody", CNINetwork: "bridge",
			PrometheusTeams: []string{"*"}, Roles: w.rolePolicy()},
		FinishedKeep: maxFinished, History: true, FinishedFor: finishedRetention.Milliseconds()}
	if w.uses(withPreemption) {
		cfg.PreemptAfter = []int64{5_000, 5_000, 60_000}[w.opts.Seed%3]
	}
	if isUpgraded := w.journal.index > 0; isUpgraded && w.has(withStageUsers) { // the first leader's stages have none
		cfg.UserIDs = admit.IDRange{First: 70000, Last: 99999}
	}
	return cfg
}

// coverTakeover records the state in which a leadership starts.
func (s *schedulerProcess) coverTakeover() {
	w := s.w
	if w.journal.index == 0 {
		return
	}
	w.cover("takeover")
	if w.isRoleWithdrawn {
		w.cover("takeover without a role")
	}
	if s.wall().UnixMilli() < w.lastLedAt {
		w.cover("takeover with a clock behind")
	}
	for _, j := range w.journal.jobs() {
		switch r := w.journal.rollout(j.Key); {
		case r == nil:
		case r.Phase == record.RolloutPhase_ROLLOUT_PHASE_RETURNING:
			w.cover("deploy returns across a takeover")
		default:
			w.cover("deploy across a takeover")
		}
	}
}

const zeroDigest = "0000000000000000000000000000000000000000000000000000000000000000"

// step runs the core on inputs, and queues its output.
func (s *schedulerProcess) step(events ...core.Input) {
	alone := s.isSingleRequest(events)
	if alone {
		s.catchUp()
	}
	now, behind := s.now()
	s.coreAt, s.w.lastLedAt = now, now
	if behind != s.behind {
		s.behind = behind
		events = append([]core.Input{core.ClockBehind{By: behind}}, events...)
	}
	if leap := s.clock.takeLeap(); leap > 0 {
		s.leapt = true
		events = append([]core.Input{core.ClockJumped{By: leap.Milliseconds()}}, events...)
	}
	if behind > 0 {
		s.w.cover("steps while a clock that was set back catches up")
	}
	ready := s.core.Step(now, s.mutant.mutateInputs(s, events))
	s.w.checks.checkInstantsDue(s, ready)
	s.w.checks.checkDecision(s, events, ready)
	s.w.checks.checkWindows(s, events, ready)
	if alone {
		s.w.checks.checkRejected(ready)
	}
	s.wakeAt, s.instant, s.reloads = ready.Wake, ready.Instant, ready.Reload
	s.mutant.mutateOutput(s, events, &ready)
	if !ready.Empty() {
		s.decided = append(s.decided, ready)
	}
}

// catchUp does the work that is due whatever the next input is. A step may leave some to the next one, which then
// places a pending task, or ends a mass outage whose last unreachable task a timer has given up.
func (s *schedulerProcess) catchUp() {
	before := len(s.decided)
	s.step()
	if hasDecided := len(s.decided) > before; hasDecided && !s.reloads {
		s.step()
	}
}

// isSingleRequest reports whether a request is the only input of a step.
func (s *schedulerProcess) isSingleRequest(events []core.Input) bool {
	if len(events) != 1 {
		return false
	}
	_, ok := events[0].(core.Request)
	return ok
}

// canStep reports whether the core may take another step. It may not while too many steps are not durable,
// or the outcome of an append is unknown.
func (s *schedulerProcess) canStep() bool {
	return s.isRunning() && s.core != nil && !s.reloads && len(s.decided) < 3 && (s.append == nil || !s.append.unknown)
}

// receive runs the core on some of the inputs that have arrived, if there are any.
func (s *schedulerProcess) receive() bool {
	if !s.canStep() {
		return false
	}
	if s.reconnect && s.w.masterUp && !s.mesosPartitioned {
		s.reconnect = false
		s.step(core.Connecting{})
		return true
	}
	if len(s.inbox) == 0 {
		return false
	}
	n := 1 + s.w.rng.IntN(len(s.inbox))
	batch := s.inbox[:n:n]
	s.inbox = s.inbox[n:]
	s.w.trace("scheduler %d: step with %d events", s.number, n)
	s.step(batch...)
	return true
}

// tick steps the core if its wake-up time has passed.
func (s *schedulerProcess) tick() {
	if !s.canStep() {
		return
	}
	now, behind := s.now()
	if s.wakeAt != 0 && s.wakeAt <= now || s.instant != 0 && s.instant <= now-behind {
		s.step()
	}
}

// nextWake returns when tick has to be called, unless the clock is set before that. It returns the zero time
// if the core waits only for inputs.
func (s *schedulerProcess) nextWake() time.Time {
	if !s.canStep() {
		return time.Time{}
	}
	s.now()
	var due time.Time
	if s.wakeAt != 0 {
		due = s.w.now.Add(s.clock.until(s.wakeAt))
	}
	if s.instant != 0 {
		if at := s.w.now.Add(time.UnixMilli(s.instant).Sub(s.wall())); due.IsZero() || at.Before(due) {
			due = at
		}
	}
	return due
}

// progress performs the next effect of the core's decisions: it makes an entry durable, sends a call, or sends a reply.
func (s *schedulerProcess) progress() bool {
	if !s.isRunning() {
		return false
	}
	if s.core == nil {
		return s.campaign()
	}
	if s.reloads && s.append == nil && len(s.decided)+len(s.replies) == 0 {
		s.dropLeadership() // its session stays, so it leads again
		return true
	}
	if s.w.chance(4) && s.advanceAppend() {
		return true
	}
	return s.sendNextCall() || s.sendReply() || s.queryGate() || s.sendUpstreamChange() || s.advanceAppend()
}

func (s *schedulerProcess) sendReply() bool {
	if len(s.replies) == 0 {
		return false
	}
	reply := s.replies[0]
	s.replies = s.replies[1:]
	if reply.To != 0 { // otherwise the request was the scheduler's own
		s.w.users.handleReply(reply)
	}
	return true
}
