package core

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/interval"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// setSchedule builds the timeline of a job from its current and past schedules.
func (rn *runs) setSchedule(j *job) error {
	j.cron = nil
	s := j.target().class.spec.Schedule
	if s == nil && len(j.rec.PastSchedules) == 0 {
		j.timeline = nil
		return nil
	}
	rn.charge(len(j.rec.PastSchedules) * unitsPerClass)
	timeline, err := interval.NewTimeline(j.rec.PastSchedules, s, j.timeline, j.target().class.unit.Timeline)
	if err != nil {
		return fmt.Errorf("read the schedule of %s: %w", j.rec.Key, err)
	}
	j.timeline = timeline
	if s != nil {
		j.cron = timeline
	}
	return nil
}

// changeSchedule switches a job from an old schedule, which may be nil, to that of its current deploy.
func (rn *runs) changeSchedule(j *job, old *api.Schedule) {
	rec := rn.editJob(j)
	now := max(rec.DecidedThrough, rn.wall()/1000) // another leader's clock may have been ahead
	if old != nil && rec.Paused && j.kind() == api.KindCron {
		rn.missThrough(j, now, missedInPause)
	}
	hasIntervals := j.hasIntervals(old, now)
	endsSchedule := hasIntervals && interval.IsChange(old, j.target().class.spec.Schedule)
	if endsSchedule {
		rec.PastSchedules = j.pastSchedulesWith(old, now)
		now = rec.PastSchedules[len(rec.PastSchedules)-1].Until
	}
	if err := rn.setSchedule(j); err != nil {
		panic(err) // see admit.Parsed.ScheduleErr
	}
	if j.cron != nil && !(hasIntervals && j.hasUndecided(now)) {
		rec.DecidedThrough = now
	}
	if endsSchedule && j.kind() == api.KindWorkflow {
		rn.fillLostDates(j)
	}
	rn.armCronTimer(j)
}

// hasIntervals reports whether a job had a run or a due time, so that its past has to outlast its schedule. s may
// be nil.
func (j *job) hasIntervals(s *api.Schedule, now int64) bool {
	if len(j.rec.PastSchedules) > 0 {
		return true
	}
	hasRuns := interval.KnownSince(j.coverage) != 0 || j.rec.LastRunAt != 0 || j.accepted.n > 0
	return s != nil && (hasRuns || j.hasUndecided(now))
}

// pastSchedulesWith returns the past schedules of a job once another one, which may be nil, has ended.
func (j *job) pastSchedulesWith(s *api.Schedule, now int64) []*record.PastSchedule {
	past := slices.Clip(j.rec.PastSchedules)
	if n := len(past); n > 0 {
		now = max(now, past[n-1].Until)
	}
	past = append(past, interval.Retire(s, now))
	return past[max(0, len(past)-interval.MaxPastSchedules):]
}

// hasUndecided reports whether intervals of a workflow have ended without a run or a record, as they do in a pause.
func (j *job) hasUndecided(now int64) bool {
	return j.kind() == api.KindWorkflow && j.hasDueInstant(now)
}

// hasDueInstant reports whether an instant of a job with a schedule has come, and is not decided yet.
func (j *job) hasDueInstant(now int64) bool {
	next := j.cron.Next(j.rec.DecidedThrough)
	return next != 0 && next <= now
}

// resumeSchedule handles the instants that came during a pause.
func (rn *runs) resumeSchedule(j *job) {
	rn.missThrough(j, rn.wall()/1000, missedInPause)
	rn.armCronTimer(j)
}

// dueInstants returns the latest undecided instants up to a time, and how many more there are before them.
func (rn *runs) dueInstants(j *job, through int64) (instants []int64, more int) {
	if instants, more = j.cron.Between(j.rec.DecidedThrough, through, maxInstants); more > 0 {
		instants = j.cron.Latest(j.rec.DecidedThrough, through, maxInstants)
	}
	rn.charge((len(instants) + more) * unitsPerInstant)
	return instants, more
}

// armCronTimer sets the timer for a cron's next instant.
func (rn *runs) armCronTimer(j *job) {
	if !j.isScheduled() {
		return
	}
	if at := j.cron.Next(j.rec.DecidedThrough) * 1000; at != 0 && at != j.nextInstant {
		j.nextInstant = at // an older timer does nothing when it fires
		rn.instants.add(timer{at: at, job: j})
	}
}

// maxInstants is how many instants of an outage are decided one by one. Earlier ones are
// missed.
const maxInstants = 1000

// longOutage is the delay from which finding a cron's missed instants can cost more than starting its run.
const longOutage = time.Hour

// handleCronTimer handles the timer of an instant.
func (rn *runs) handleCronTimer(j *job, at int64) {
	if at != j.nextInstant {
		return
	}
	j.nextInstant = 0
	if !rn.holdForMesos(j) && !rn.postponeSkip(j) {
		rn.decideCron(j)
	}
}

// postponeSkip postpones an instant that would be skipped for a run that may have ended, and reports whether it did.
func (rn *runs) postponeSkip(j *job) bool {
	if !j.isScheduled() || j.skipReason() == "" {
		return false
	}
	awaitsMaster := rn.mayLackUpdates(j.runs.oldest) && rn.hasLaunchedRun(j)
	if !awaitsMaster && !rn.awaitsAgentOfRun(j) {
		return false
	}
	j.postponedAt = cmp.Or(j.postponedAt, rn.now)
	left := j.postponedAt + maxUpdateWait - rn.now
	if left <= 0 {
		return false
	}
	j.nextInstant = rn.wall() + min(pollInterval, left)
	rn.instants.add(timer{at: j.nextInstant, job: j})
	return true
}

// rearmPostponed makes the timers of postponed crons due after the clock was set back, since their time may now be
// many instants away.
func (rn *runs) rearmPostponed() {
	for _, t := range slices.Clone(rn.instants.heap) {
		if t.job.postponedAt != 0 && t.job.nextInstant > rn.wall() {
			t.job.nextInstant = rn.wall()
			rn.instants.add(timer{at: t.job.nextInstant, job: t.job})
		}
	}
}

// hasLaunchedRun reports whether an unfinished run of a job may have a task on an agent.
func (rn *runs) hasLaunchedRun(j *job) bool {
	rn.charge(j.runs.n / visitsPerUnit)
	for r := j.runs.oldest; r != nil; r = r.next {
		if r.workflow != nil || r.task != nil && r.task.launched() {
			return true
		}
	}
	return false
}

// isScheduled reports whether a job has a schedule that is in effect.
func (j *job) isScheduled() bool {
	return j.cron != nil && !j.rec.Paused && !j.rec.Removing && !j.gone
}

// decideCron decides every due instant once: those in (decided_through, now]. It writes
// the outcome together with decided_through.
func (rn *runs) decideCron(j *job) {
	postponedFor := min(rn.now-cmp.Or(j.postponedAt, rn.now), maxUpdateWait)
	j.postponedAt = 0
	if !j.isScheduled() {
		return
	}
	through, schedule := rn.wall()/1000, j.target().class.spec.Schedule
	if schedule.MissedAfterRestore() == api.MissedSkip { // even within the deadline: they may have run
		rn.missThrough(j, min(rn.restoredAt(), through), missedInRestore)
	}
	instants, more := rn.dueInstants(j, through)
	if len(instants) == 0 {
		rn.armCronTimer(j)
		return
	}
	noticedAt := (rn.wall() - postponedFor) / 1000
	onTime, minLate := 0, min(more, 1) // leave one late instant, to report the earlier ones with
	for onTime < len(instants)-minLate &&
		noticedAt-instants[len(instants)-1-onTime] <= int64(schedule.MaxDelay().Std()/time.Second) {
		onTime++
	}
	late, due := instants[:len(instants)-onTime], instants[len(instants)-onTime:]
	cause := missedInOutage
	switch {
	case len(late) > 0 && late[len(late)-1] <= rn.restoredAt():
		cause = missedInRestore
	case len(due) > 0:
		cause = missedBeforeDueRun
	}
	rn.decideMissed(j, late, more, cause)
	for _, instant := range due {
		rn.decideInstant(j, schedule, instant)
	}
	rec := rn.editJob(j)
	rec.DecidedThrough = max(rec.DecidedThrough, instants[len(instants)-1])
	rn.awaitSuccess(j, instants[0])
	rn.armCronTimer(j)
}

// backfillHint returns a reason suffix with the command that backfills a workflow's missed intervals, "" for a cron.
func (j *job) backfillHint(rec *record.Run) string {
	if rec.Since == 0 {
		return ""
	}
	return "; `" + j.cron.BackfillCommand(j.rec.Key, rec.Since, rec.Instant) + "` fills the gap"
}

// decideInstant applies the overlap policy to an instant that is due.
func (rn *runs) decideInstant(j *job, s *api.Schedule, instant int64) {
	if stop := rn.activeStop(api.WorkCrons); stop != nil {
		rn.createScheduledRun(j, instant, runSkipped, StopReason(stop))
		return
	}
	if j.runs.oldest == nil {
		rn.createScheduledRun(j, instant, runActive, "")
		return
	}
	if reason := j.skipReason(); reason != "" {
		rn.createScheduledRun(j, instant, runSkipped, reason)
		return
	}
	switch s.Overlap {
	case api.OverlapReplace:
		reason := "replaced by the run of " + instantID(instant)
		rn.cancelAll(j, &record.Cancellation{Scope: cancelSchedule, Reason: reason, Instant: instant - 1})
		state := runWaiting
		if j.runs.n == 0 {
			state = runActive
		}
		rn.createScheduledRun(j, instant, state, "")
	case api.OverlapAllow:
		rn.createScheduledRun(j, instant, runActive, "")
	case api.OverlapQueue:
		rn.createScheduledRun(j, instant, runWaiting, "run "+j.runs.oldest.rec.Id+" is in progress")
	}
}

// skipReason returns why the overlap policy would skip an instant now, "" if it would not.
func (j *job) skipReason() string {
	if j.runs.oldest == nil {
		return ""
	}
	switch s := j.target().class.spec.Schedule; s.Overlap {
	case api.OverlapReplace:
	case api.OverlapAllow:
		if n := j.runs.active; n >= s.MaxRuns {
			return fmt.Sprintf("%d runs are in progress, max_runs is %d", n, s.MaxRuns)
		}
	case api.OverlapQueue:
		if n := j.runs.waiting; n >= s.MaxRuns {
			return fmt.Sprintf("%d runs are waiting, max_runs is %d", n, s.MaxRuns)
		}
	default:
		return "run " + j.runs.oldest.rec.Id + " was in progress"
	}
	return ""
}

// createScheduledRun creates the run for an instant, in the given state.
func (rn *runs) createScheduledRun(j *job, instant int64, state record.RunState, reason string) {
	cl := j.target().class
	spec := cl.spec
	values, problems := cl.bind(&rn.ledger, nil)
	if len(problems) > 0 && !state.Terminal() { // earlier versions accepted workflows with such parameters
		state, reason = runFailed, missingDefaultReason(j, problems[0])
	}
	isCovered := j.isCovered(instant) // by a request that came while the instant was postponed
	if isCovered {
		state, reason = runSkipped, "a manual run or a backfill covers this interval"
	}
	if !state.Terminal() {
		rn.editJob(j).LastRunAt = instant
	}
	rec := j.withInterval(&record.Run{Id: instantID(instant), Instant: instant, Priority: int32(spec.Priority),
		Retries: uint32(spec.Retries)})
	if state == runSkipped && !isCovered {
		reason += j.backfillHint(rec)
	}
	rn.newRun(j, rec, values, state, reason)
}

// missingDefaultReason explains that a job's schedule cannot start runs because a parameter has no default.
func missingDefaultReason(j *job, p api.ProblemField) string {
	return fmt.Sprintf("%s %s: deploy %s with a default, since scheduled runs and backfills have no other value",
		p.Location, p.Message, j.rec.Key)
}
