package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// cronChecks check that each instant is decided once, by the entry that passes it.
type cronChecks struct {
	advanced []cronAdvance   // crons whose decided_through this entry moves
	recorded map[string]int  // by cron: number of instants that this entry records
	instant  map[string]bool // job and instant of every recorded run
	seen     map[string]bool // creation time and key of a run that a step has written
}

// cronAdvance is a cron whose decided_through is advanced by an entry, which decides the instants after from.
type cronAdvance struct {
	job  *record.Job
	from int64
}

func newCronChecks() cronChecks {
	return cronChecks{recorded: map[string]int{}, instant: map[string]bool{}, seen: map[string]bool{}}
}

func (cc *cronChecks) forget(job string) {
	maps.DeleteFunc(cc.instant, func(name string, _ bool) bool { return strings.HasPrefix(name, job+" at ") })
}

// checkDecidedThrough checks that a cron's decided_through never decreases, and records how far it advanced.
func (c *checks) checkDecidedThrough(before, after *record.Job) {
	if after.DecidedThrough < before.DecidedThrough {
		c.fail("decided_through of %s goes back from %d to %d", after.Key, before.DecidedThrough, after.DecidedThrough)
	}
	// The instants of a pause may be those of a schedule that was replaced in it.
	spansSchedules := slices.ContainsFunc(after.PastSchedules, func(p *record.PastSchedule) bool {
		return p.Until > before.DecidedThrough
	})
	if after.DecidedThrough > before.DecidedThrough && after.Deploy == before.Deploy && !spansSchedules {
		c.crons.advanced = append(c.crons.advanced, cronAdvance{after, before.DecidedThrough})
	}
}

func (c *checks) runWritten(before, after *record.Run) {
	c.observeWorkflowRun(before, after)
	if after.Parent != nil && before == nil {
		return // its workflow has started it
	}
	c.coverRun(before, after)
	if before != nil {
		c.checkRunChange(before, after)
		c.checkSizeKept(before, after)
		return
	}
	if after.Instant == 0 || after.RequestedBy != "" {
		c.runs[after.RequestedBy] = append(c.runs[after.RequestedBy], after.Id)
		if n := c.requestedRuns(after.RequestedBy); n >= 0 && len(c.runs[after.RequestedBy]) > n {
			c.fail("a request is executed once: %s requested %d runs and started %d",
				after.RequestedBy, n, len(c.runs[after.RequestedBy]))
		}
		return
	}
	name := fmt.Sprintf("%s at %d", after.Job, after.Instant)
	if c.crons.instant[name] {
		c.fail("a cron instant is decided once: %s was decided again", name)
	}
	c.crons.instant[name] = true
	c.crons.recorded[after.Job] += max(1, int(after.Missed))
}

// hasLostRetries reports whether a run that has failed may end without its remaining retries: it was replaced, or its
// workflow stopped it when its task had just failed.
func (c *checks) hasLostRetries(before, after *record.Run) bool {
	if !after.IsStopping() || after.Failures == 0 || after.Failures > after.Retries {
		return false
	}
	if after.Parent == nil {
		return after.Stop == record.RunStop_RUN_STOP_REPLACED
	}
	workflow, _ := c.w.journal.decoded[record.RunKey(after.Parent.Job, after.Parent.Run)].(*record.Run)
	isReplaced := workflow.GetStop() == record.RunStop_RUN_STOP_REPLACED
	return isReplaced || after.Failures > before.Failures || before.State.Terminal()
}

// checkRunChange checks that a finished run does not change its state, and that failures are counted.
func (c *checks) checkRunChange(before, after *record.Run) {
	switch {
	case before.State.Terminal() && before.State != after.State:
		c.fail("a run that is over stays so: run %s of %s was %v and becomes %v",
			after.Id, after.Job, before.State, after.State)
	case after.Failures < before.Failures || after.Attempts < before.Attempts:
		c.fail("what counts up never goes back: run %s of %s had %d failures in %d attempts, and has %d in %d",
			after.Id, after.Job, before.Failures, before.Attempts, after.Failures, after.Attempts)
	case isWorkflow(after.Job): // it has no attempts
	case after.State == record.RunState_RUN_STATE_FAILED && after.Failures != after.Retries+1 &&
		!c.hasLostRetries(before, after):
		c.fail("a run fails after its retries: run %s of %s has %d and failed after %d failures",
			after.Id, after.Job, after.Retries, after.Failures)
	case c.checkBeforeAttempt(before, after):
	case after.Failures == before.Failures+1 && after.Attempts <= before.Attempts+1:
		c.checkFailureCause(after, c.w.journal.task(before.Task))
	}
}

// checkFailureCause checks that a run's failure count includes only failures of the task itself and stops that a user
// requested from Perigee. Terminations caused by Mesos or its operators do not count.
func (c *checks) checkFailureCause(r *record.Run, ended *record.Task) {
	if ended == nil || ended.State == taskFailed || ended.State.Terminal() && ended.StopAt != 0 {
		return
	}
	c.fail("only its own failures count: run %s of %s has failed %d times, the last time since %s was %s",
		r.Id, r.Job, r.Failures, ended.Id, describe(ended))
}

// checkInstantsDue checks that no instant is decided before the wall clock reaches it.
func (c *checks) checkInstantsDue(s *schedulerProcess, r core.Ready) {
	for _, wr := range r.Writes {
		run, ok := wr.Record.(*record.Run)
		if !ok || run.Instant == 0 {
			continue
		}
		key := fmt.Sprint(run.CreatedAt, wr.Key)
		// Not an update of a run that is not durable yet, or that only a deposed leader still has.
		first := !c.crons.seen[key] && c.w.journal.decoded[wr.Key] == nil
		c.crons.seen[key] = true
		if first && run.Instant > s.wall().Unix() {
			c.fail("a cron instant comes when the clock says so: that of %s at %v is decided at %v",
				run.Job, time.Unix(run.Instant, 0).UTC(), s.wall())
		}
	}
}

// checkInstantsRecorded checks that the entry that moves decided_through records every instant that it passes.
func (c *checks) checkInstantsRecorded() {
	for _, m := range c.crons.advanced {
		due, more := c.spec(m.job).schedule.Between(time.Unix(m.from, 0), time.Unix(m.job.DecidedThrough, 0), 10_000)
		if n := len(due) + more; n != c.crons.recorded[m.job.Key] {
			c.fail("a cron instant is decided once: %s passes %d instants from %d to %d and records %d",
				m.job.Key, n, m.from, m.job.DecidedThrough, c.crons.recorded[m.job.Key])
		}
	}
	c.crons.advanced = c.crons.advanced[:0]
	clear(c.crons.recorded)
}

// maxSkipWait is how long a cron may wait to learn whether a run has ended, before it skips an instant for that run.
const maxSkipWait = 5 * time.Minute

// overdueInstant returns a job's next instant if that passed more than a minute ago. A job that is paused or being
// removed has none.
func (c *checks) overdueInstant(j *record.Job) (next time.Time, isOverdue bool) {
	s := c.spec(j)
	if s.schedule == nil || j.Paused || j.Removing {
		return time.Time{}, false
	}
	next = s.schedule.Next(time.Unix(j.DecidedThrough, 0))
	return next, !next.IsZero() && c.w.now.Sub(next) > time.Minute
}

// mayPostponeSkip reports whether a cron with an overdue instant may still be waiting for news of a run.
func (c *checks) mayPostponeSkip(j *record.Job) bool {
	next, isOverdue := c.overdueInstant(j)
	if !isOverdue || c.w.now.Sub(maxTime(next, c.w.calmSince)) > maxSkipWait {
		return false
	}
	return slices.ContainsFunc(c.w.journal.runs(), func(r *record.Run) bool {
		return r.Job == j.Key && r.State == runActive
	})
}

// checkCronsAtRest checks that no cron has an overdue instant.
func (c *checks) checkCronsAtRest() {
	for _, j := range c.w.journal.jobs() {
		if next, isOverdue := c.overdueInstant(j); isOverdue {
			c.fail("no cron instant is missed: %s has decided up to %v, and %v is past",
				j.Key, time.Unix(j.DecidedThrough, 0).UTC(), next)
		}
	}
}
