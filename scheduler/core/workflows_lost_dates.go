package core

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/interval"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// scheduleWarnings says which runs a workflow would gain or lose if a spec, with its defaults, were deployed now. j may
// be nil.
func (s *state) scheduleWarnings(j *job, spec *api.Spec) []string {
	if j == nil || j.timeline == nil || j.kind() != api.KindWorkflow {
		return nil
	}
	old, now := j.target().class.spec.Schedule, max(j.rec.DecidedThrough, s.wall()/1000)
	if !interval.IsChange(old, spec.Schedule) || !j.hasIntervals(old, now) {
		return nil
	}
	past := j.pastSchedulesWith(old, now)
	s.charge(len(past) * unitsPerInstant)
	timeline, err := interval.NewTimeline(past, spec.Schedule, j.timeline)
	if err != nil {
		return nil // admission rejects the schedule
	}
	warnings := timeline.ChangeWarnings(j.rec.Key)
	if _, added := timeline.Fill(); len(added) > 0 && j.rec.Paused {
		warnings[0] += "; the workflow is paused, so they count as missed"
	}
	return warnings
}

// fillLostDates gives each date that a workflow's change of schedule would leave out an interval, and starts the runs
// that this makes due. Instants that are still undecided, as in a pause, are decided with the others.
func (rn *runs) fillLostDates(j *job) {
	filled, added := j.timeline.Fill()
	if len(added) == 0 {
		return
	}
	rn.charge(len(added) * unitsPerInstant)
	rn.setTimeline(j, filled)
	past := slices.DeleteFunc(slices.Clone(added), func(instant int64) bool { return instant > j.rec.DecidedThrough })
	if j.rec.Paused {
		rn.decideMissed(j, past, 0, missedInPause)
		return
	}
	for _, instant := range past {
		rn.startLate(j, instant)
	}
}

// setTimeline replaces the timeline of a job with a split one.
func (rn *runs) setTimeline(j *job, t *interval.Timeline) {
	rn.editJob(j).PastSchedules = t.PastSchedules()
	j.timeline = t
	if err := rn.setSchedule(j); err != nil {
		panic(err) // it parses nothing, since j.timeline has all the schedules
	}
}

// tiling is the intervals of a workflow, and which of them are complete.
type tiling struct {
	timeline *interval.Timeline
	coverage *record.Coverage
}

// tilingFor returns the intervals from which a backfill selects, and warns about the lost dates that they leave out.
func (fs *workflows) tilingFor(j *job, op Backfill) (t tiling, warnings []string, err *Error) {
	t = tiling{j.cron, j.coverage}
	fs.charge(len(j.rec.PastSchedules) * unitsPerInstant)
	for _, loss := range j.cron.Losses(op.From, op.To) {
		fs.charge(len(loss.Dates) * unitsPerInstant)
		isOver := loss.Through <= fs.wall()/1000
		switch {
		case !op.Split:
			warnings = append(warnings, loss.Warning(j.rec.Key))
		case !isOver || j.coveringRun(loss.Through) != "":
			return t, nil, conflict("%s, and has not ended yet: wait for it, and then split its interval",
				j.cron.DescribeRun(loss.Since, loss.Through))
		default:
			t.coverage = proto.CloneOf(t.coverage)
			t.timeline = t.timeline.Split(loss, t.coverage)
		}
	}
	return t, warnings, nil
}

// recordSplit makes the result of tilingFor a workflow's intervals.
func (fs *workflows) recordSplit(j *job, t tiling) {
	if t.timeline == j.cron {
		return
	}
	fs.runs.setTimeline(j, t.timeline)
	if t.coverage != nil {
		fs.runs.setCoverage(j, t.coverage)
	}
}

// coveredRangeWarnings says which run covers the range of a backfill, if no interval starts in it.
func coveredRangeWarnings(timeline *interval.Timeline, op Backfill) []string {
	end := timeline.Next(op.From - 1)
	if end < op.To {
		return nil
	}
	return []string{"no interval starts in that range: " + timeline.DescribeRun(timeline.Before(end), end)}
}
