package core

import (
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// setSchedule parses a cron's schedule from its current spec.
func (rn *runs) setSchedule(j *job) error {
	j.cron = nil
	if s := j.target().class.spec.Schedule; s != nil {
		parsed, err := cron.Parse(s.Cron, s.Zone)
		if err != nil {
			return fmt.Errorf("read the schedule of %s: %w", j.rec.Key, err)
		}
		j.cron = parsed
	}
	return nil
}

// awaitInstant sets the timer for a cron's next instant.
func (rn *runs) awaitInstant(j *job) {
	if j.cron == nil || j.rec.Paused || j.rec.Removing || j.gone {
		return
	}
	next := j.cron.Next(time.Unix(j.rec.DecidedThrough, 0))
	if at := next.UnixMilli(); !next.IsZero() && at != j.nextInstant {
		j.nextInstant = at // an older timer does nothing when it fires
		rn.instants.add(timer{at: at, job: j})
	}
}

// maxInstants is how many instants of an outage are decided one by one. Earlier ones are
// missed.
const maxInstants = 1000

// instantDue handles the timer of an instant.
func (rn *runs) instantDue(j *job, at int64) {
	if at == j.nextInstant {
		j.nextInstant = 0
		rn.decideCron(j)
	}
}

// decideCron decides every due instant once: those in (decided_through, now]. It writes
// the outcome together with decided_through.
func (rn *runs) decideCron(j *job) {
	if j.cron == nil || j.rec.Paused || j.rec.Removing || j.gone {
		return
	}
	through := rn.wall() / 1000
	instants, more := j.cron.Between(time.Unix(j.rec.DecidedThrough, 0), time.Unix(through, 0), maxInstants)
	if len(instants) == 0 {
		rn.awaitInstant(j)
		return
	}
	if more > 0 {
		// Between returns the oldest instants, but after an outage the latest ones count.
		total := more + len(instants)
		instants = j.cron.Latest(time.Unix(j.rec.DecidedThrough, 0), time.Unix(through, 0), maxInstants)
		more = max(total-len(instants), 0)
	}
	schedule := j.target().class.spec.Schedule
	onTime, least := 0, min(more, 1) // leave one late instant, to report the earlier ones with
	for onTime < len(instants)-least && through-instants[len(instants)-1-onTime].Unix() <= int64(schedule.Deadline.Std()/time.Second) {
		onTime++
	}
	late, due := instants[:len(instants)-onTime], instants[len(instants)-onTime:]
	rn.decideMissed(j, schedule, late, more)
	for _, instant := range due {
		rn.decideInstant(j, schedule, instant.Unix())
	}
	rec := rn.editJob(j)
	rec.DecidedThrough = max(rec.DecidedThrough, instants[len(instants)-1].Unix())
	rn.awaitSuccess(j, instants[0].Unix())
	rn.awaitInstant(j)
}

// decideMissed applies the missed-run policy to instants that no scheduler decided in
// time. before is how many more there were before those.
func (rn *runs) decideMissed(j *job, s *api.Schedule, late []time.Time, before int) {
	caught, most := 0, len(late)-min(before, 1)
	switch s.Missed {
	case api.MissedOnce:
		caught = min(1, most)
	case api.MissedAll:
		caught = min(s.MaxMissed, most)
	}
	lost := late[:len(late)-caught]
	if n := len(lost) + before; n > 0 {
		last := lost[len(lost)-1].Unix()
		reason := "no scheduler started it in time"
		if n > 1 {
			reason = fmt.Sprintf("no scheduler started these %d runs in time; this is the last of them", n)
		}
		rn.newRun(j, &record.Run{Id: instantID(last), Instant: last, Since: j.since(last), Missed: uint32(n)}, binding{},
			runMissed, reason)
	}
	for _, instant := range late[len(late)-caught:] {
		if stop := rn.stopped(api.WorkCrons); stop != nil {
			rn.scheduledRun(j, instant.Unix(), runSkipped, WhyStopped(stop))
			continue
		}
		state := runWaiting
		if j.runs.n == 0 || s.Overlap == api.OverlapAllow && j.runs.active < s.MaxRuns {
			state = runActive
		}
		rn.scheduledRun(j, instant.Unix(), state, "")
	}
}

// decideInstant applies the overlap policy to an instant that is due.
func (rn *runs) decideInstant(j *job, s *api.Schedule, instant int64) {
	if stop := rn.stopped(api.WorkCrons); stop != nil {
		rn.scheduledRun(j, instant, runSkipped, WhyStopped(stop))
		return
	}
	if j.runs.oldest == nil {
		rn.scheduledRun(j, instant, runActive, "")
		return
	}
	busy := j.runs.oldest.rec.Id
	switch s.Overlap {
	case api.OverlapReplace:
		reason := "replaced by the run of " + instantID(instant)
		rn.cancelAll(j, &record.Cancellation{Scope: cancelSchedule, Reason: reason, Instant: instant - 1})
		state := runWaiting
		if j.runs.n == 0 {
			state = runActive
		}
		rn.scheduledRun(j, instant, state, "")
	case api.OverlapAllow:
		if n := j.runs.active; n >= s.MaxRuns {
			rn.scheduledRun(j, instant, runSkipped, fmt.Sprintf("%d runs are in progress, max_runs is %d", n, s.MaxRuns))
			return
		}
		rn.scheduledRun(j, instant, runActive, "")
	case api.OverlapQueue:
		if n := j.runs.waiting; n >= s.MaxRuns {
			rn.scheduledRun(j, instant, runSkipped, fmt.Sprintf("%d runs are waiting, max_runs is %d", n, s.MaxRuns))
			return
		}
		rn.scheduledRun(j, instant, runWaiting, "run "+busy+" is in progress")
	default:
		rn.scheduledRun(j, instant, runSkipped, "run "+busy+" was in progress")
	}
}

func (rn *runs) scheduledRun(j *job, instant int64, state record.RunState, reason string) {
	cl := j.target().class
	spec := cl.spec
	values, problems := cl.bind(&rn.ledger, nil)
	if len(problems) > 0 && !state.Terminal() { // earlier versions accepted workflows with such parameters
		state, reason = runFailed, missingDefault(j, problems[0])
	}
	if !state.Terminal() {
		rn.editJob(j).LastRunAt = instant
	}
	r := rn.newRun(j, &record.Run{Id: instantID(instant), Instant: instant, Since: j.since(instant),
		Priority: int32(spec.Priority), Retries: uint32(spec.Retries)}, values, state, reason)
	if state == runFailed {
		rn.noteOutcome(r)
	}
}

// missingDefault says why a job's schedule cannot start runs.
func missingDefault(j *job, p api.ProblemField) string {
	return fmt.Sprintf("%s %s: deploy %s with a default, since scheduled runs and backfills have no other value",
		p.Location, p.Message, j.rec.Key)
}
