package core

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxFailedOn is how many agents an instance or run remembers having failed on.
const maxFailedOn = 8

// handOver tells the next attempt after a task which agents to prefer and to avoid. next must have its backoff.
func (t *task) handOver(next *record.Task) {
	next.Avoid = record.Optional(t.agentToAvoid())
	next.Home = record.Optional(t.homeAgent())
	next.Retry = t.nextRetry()
	// Once a task has started, the excused failures before it are no part of a crash loop.
	if excused := t.rec.Retry.GetExcused(); next.Retry.GetExcused() == 0 && next.QuickFailures > 0 {
		next.QuickFailures -= min(excused, next.QuickFailures-1)
	}
}

// nextRetry returns the failures of an instance or run up to and including a task, or nil if none matters.
func (t *task) nextRetry() *record.Retry {
	rec := t.rec
	if !t.mayWorkElsewhere() {
		if rec.ReadyAt != 0 {
			return nil
		}
		return rec.Retry
	}
	if t.hasProvenAgent() {
		return &record.Retry{RanOn: rec.Agent}
	}
	next := copyRetry(rec)
	next.FailedOn = slices.DeleteFunc(next.FailedOn, func(agent string) bool { return agent == rec.Agent })
	next.FailedOn = append(next.FailedOn, rec.Agent)
	next.FailedOn = next.FailedOn[max(len(next.FailedOn)-maxFailedOn, 0):]
	next.NeedsCache = t.fault() == faultDownload
	if rec.RunningAt != 0 {
		next.RanOn = rec.Agent
		next.Excused = 0
	} else if next.RanOn == rec.Agent {
		next.RanOn = ""
	}
	return next
}

// copyRetry returns a Retry that may be changed: tasks share theirs.
func copyRetry(rec *record.Task) *record.Retry {
	if rec.Retry == nil {
		return &record.Retry{}
	}
	return proto.CloneOf(rec.Retry)
}

// hasProvenAgent reports whether an instance had served for so long that one crash does not speak against its agent.
// If such crashes moved instances, services would lose their spread over time.
func (t *task) hasProvenAgent() bool {
	reset := t.class.restart.Reset.Millis()
	return t.rec.ReadyAt != 0 && reset > 0 && t.rec.EndedAt-t.rec.RunningAt >= reset
}

// excuse keeps a failure that the executor has blamed on the machine from counting against the job.
func (s *state) excuse(t *task) {
	rec := s.editTask(t)
	rec.Infrastructure = true
	rec.Started = false // no process has run, so the next task continues the attempt
	rec.Retry = copyRetry(rec)
	rec.Retry.Excused++
}

// wasExcused reports whether a task has ended before its start, through the fault of its machine.
func (t *task) wasExcused() bool {
	return t.rec.Fault == faultMachine && !t.rec.Started && t.rec.Retry.GetExcused() > 0
}

// homeAgent returns an agent that is known to have the next attempt's container images, "" if there is none. Elsewhere,
// the attempt could not start while the registry is down. That is worth one more try where an instance has served.
// Artifacts count only after a stop, whose preflight may have relied on their copies.
func (t *task) homeAgent() string {
	isFirstCrash := t.rec.ReadyAt != 0 && len(t.rec.Retry.GetFailedOn()) == 0
	hasPulled := t.rec.Started || t.rec.RunningAt != 0
	mayReturn := !t.mayWorkElsewhere() || isFirstCrash || t.hasProvenAgent()
	mayNeedCopies := t.class.spec.NeedsImages() || t.stopping() && t.class.hasDownloads()
	switch {
	case !mayNeedCopies, t.rec.Moves && t.stopping(): // a move must not end where it began
		return ""
	case hasPulled && t.stopping() && t.rec.GetHeldAgent() != "": // the stop has counted on that agent
		return t.rec.GetHeldAgent()
	case hasPulled && t.agentToAvoid() == "" && mayReturn:
		return t.rec.Agent
	case t.rec.GetHome() != t.rec.Agent:
		return t.rec.GetHome()
	}
	return ""
}

// agentToAvoid returns the agent that has lost or evicted a task, "" if there is none.
func (t *task) agentToAvoid() string {
	if t.rec.Infrastructure || !t.stopping() && Causes[t.rec.Reason].AvoidAgent {
		return t.rec.Agent
	}
	return ""
}

// prefersCache reports whether a task is a rollback's first attempt for an instance that is down. A download that hangs
// would prolong that.
func (t *task) prefersCache() bool {
	return t.rec.OnlyTask && t.rec.Retry == nil && t.job.rollout.isRollback()
}
