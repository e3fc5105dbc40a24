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

// withInterval sets the start and time zone of a workflow run's interval from its instant, unless they are already set.
func (j *job) withInterval(rec *record.Run) *record.Run {
	if rec.Instant == 0 || j.timeline == nil || j.kind() != api.KindWorkflow {
		return rec
	}
	if rec.Since == 0 {
		rec.Since = j.timeline.Before(rec.Instant)
	}
	rec.Zone = cmp.Or(rec.Zone, j.timeline.Zone(rec.Since).String())
	return rec
}

// date returns the date of a workflow's run, "" if it covers no interval.
func (r *run) date() string {
	if r.rec.Since == 0 {
		return ""
	}
	return time.Unix(r.rec.Since, 0).In(r.location()).Format(time.DateOnly)
}

// location returns the time zone of a run's interval.
func (r *run) location() *time.Location {
	j, name := r.job, r.rec.Zone
	if j.zone == nil || j.zone.String() != name {
		zone, _ := time.LoadLocation(name) // the job is quarantined if one of its zones is unknown
		j.zone = cmp.Or(zone, time.UTC)
	}
	return j.zone
}

// lostIntervalInput returns a field that takes a value from a run's interval in one definition of its workflow, if
// another one has no schedule, and so cannot. Otherwise it returns "".
func (r *run) lostIntervalInput(l *ledger, from, to *class) string {
	if r.rec.Since == 0 || from.spec.Schedule == nil || to.spec.Schedule != nil {
		return ""
	}
	l.charge(len(from.spec.Tasks))
	for _, n := range from.tasksGraph().Nodes {
		if field := n.IntervalInput(); field != "" {
			return field
		}
	}
	return ""
}

// checkWorkflowOptions rejects workflow runs with options that apply only to runs with a task of their own.
func checkWorkflowOptions(j *job, all []NewRun) *Error {
	hasOptions := func(n NewRun) bool {
		return len(n.Env) > 0 || n.Resources != nil || n.Retries != nil || n.Priority != nil
	}
	if j.kind() == api.KindWorkflow && slices.ContainsFunc(all, hasOptions) {
		return &Error{
			Kind: Invalid,
			Detail: fmt.Sprintf("%s is a workflow, whose runs take no env, resources, retries or priority: "+
				"set them for its tasks in the job file, or pass parameters", j.rec.Key),
		}
	}
	return nil
}

// decideEnded decides an interval of a workflow that has ended just now, ahead of its timer. One that is postponed, or
// waits for a master, keeps waiting.
func (rn *runs) decideEnded(j *job) {
	isDue := j.cron != nil && j.postponedAt == 0 && j.hasUndecided(rn.wall()/1000)
	if isDue && !slices.Contains(rn.heldForMesos, j) && !rn.postponeSkip(j) {
		rn.decideCron(j)
	}
}

// isCovered reports whether an interval of a workflow has a run that is unfinished or has succeeded.
func (j *job) isCovered(instant int64) bool {
	return j.kind() == api.KindWorkflow && (j.coveringRun(instant) != "" || interval.SpanAt(j.coverage, instant) != nil)
}

// chooseIntervals assigns intervals to manually started workflow runs, and rejects a second run of an interval.
func (rn *runs) chooseIntervals(j *job, op StartRuns) ([]NewRun, *Error) {
	if j.kind() != api.KindWorkflow {
		return op.Runs, nil
	}
	if !op.Plan {
		rn.decideEnded(j)
	}
	all, chosen := slices.Clone(op.Runs), map[int64]bool{}
	for i := range all {
		n := &all[i]
		switch {
		case n.Instant == 0 && j.cron == nil:
			continue
		case n.Instant == 0 && n.RerunOf != "":
			return nil, conflictOf(j.allows().RerunWithoutInterval(n.RerunOf))
		case n.Instant == 0:
			n.Instant = j.cron.Before(rn.wall()/1000 + 1)
		case n.Instant > rn.wall()/1000:
			return nil, conflict("the interval of %s that ends at %s is not over", j.rec.Key, j.formatTime(n.Instant))
		}
		if err := j.allows().CoverInterval(n.RerunOf, j.coveringRun(n.Instant)); err != nil {
			return nil, conflictOf(err)
		}
		if chosen[n.Instant] {
			return nil, conflict("two of these runs of %s cover the interval that ends at %s: "+
				"an interval has one run at a time", j.rec.Key, j.formatTime(n.Instant))
		}
		chosen[n.Instant] = true
	}
	return all, nil
}

// formatTime formats a time for people, in the zone that the job's schedule had then.
func (j *job) formatTime(at int64) string {
	if j.timeline == nil { // it has no schedule, and none is recorded
		return time.Unix(at, 0).UTC().Format(time.DateTime + " MST")
	}
	return j.timeline.Format(at)
}

// repetitionWarnings warns if the interval that a manual run of a workflow gets is already complete.
func (j *job) repetitionWarnings(instant int64) []string {
	if interval.SpanAt(j.coverage, instant) == nil {
		return nil
	}
	return []string{fmt.Sprintf("the latest interval of %s, %s, already has a successful run, and this run repeats it",
		j.rec.Key, j.cron.Describe(j.cron.Before(instant), instant))}
}

// backfill starts a run for each interval in a range that has had no successful one.
func (fs *workflows) backfill(j *job, op Backfill, actor string) (Result, *Error) {
	if err := j.allows().Backfill(j.timeline != nil); err != nil {
		return skipped(j, err)
	}
	if err := j.allows().StartWork(); err != nil && !op.Plan {
		return skipped(j, err)
	}
	if !op.Plan {
		fs.runs.decideEnded(j)
	}
	tiling, warnings, err := fs.tilingFor(j, op)
	if err != nil {
		return Result{}, err
	}
	result, starts, err := fs.selectIntervals(j, tiling, op)
	if err != nil {
		return Result{}, err
	}
	if len(warnings) == 0 {
		warnings = coveredRangeWarnings(tiling.timeline, op)
	}
	result.Warnings = append(result.Warnings, warnings...)
	if len(result.Instants) == 0 {
		return result, nil
	}
	n := len(result.Instants)
	values, problems := j.target().class.bind(&fs.ledger, nil)
	if len(problems) > 0 {
		return Result{}, conflict("%s", missingDefaultReason(j, problems[0]))
	}
	if op.Plan {
		return result, nil
	}
	size := fs.runs.storedSize(values)
	if size*n > MaxRequestInput {
		return Result{}, requestTooLarge(j.rec.Key, MaxRequestInput/size, n)
	}
	if err := fs.runs.checkShare(j, n, n*bulkOf(size)); err != nil {
		return Result{}, err
	}
	fs.recordSplit(j, tiling)
	group := "backfill-" + fs.nextID()
	fs.runs.accept(j, n, nil, func(i int) (*record.Run, binding) {
		instant := result.Instants[i]
		fs.runs.joinGroup(j, NewRun{Group: group})
		return j.withInterval(&record.Run{Id: instantID(instant) + "-" + fs.nextID(),
			Instant: instant, Since: starts[i],
			State: runWaiting, Deploy: j.rec.Deploy, Group: group, MaxParallel: uint32(max(op.MaxParallel, 1)),
			RequestedBy: actor, SkipUpstreamWait: op.SkipUpstreamWait}), values
	}, &result)
	fs.touch(j)
	result.Changed, result.Group = true, group
	return result, nil
}

// selectIntervals returns the intervals that a backfill runs, and counts those that it leaves out.
func (fs *workflows) selectIntervals(j *job, t tiling, op Backfill) (result Result, starts []int64, err *Error) {
	result = Result{Job: j.rec.Key, Revision: j.rec.Revision, Deploy: j.rec.Deploy}
	for n, start := 0, t.timeline.Next(op.From-1); start != 0 && start < op.To; n++ {
		end := t.timeline.Next(start)
		fs.charge(unitsPerInstant)
		if end == 0 || end > fs.wall()/1000 {
			result.Warnings = append(result.Warnings, fmt.Sprintf("the intervals from %s on are not over yet",
				t.timeline.Format(start)))
			break
		}
		switch {
		case n == api.MaxItems:
			return Result{}, nil, &Error{
				Kind: Invalid,
				Detail: fmt.Sprintf("the range has more than %d intervals of %s: split it into smaller ranges",
					api.MaxItems, j.rec.Key),
			}
		case j.coveringRun(end) != "":
			result.Unfinished++
		case !op.IncludeSucceeded && interval.SpanAt(t.coverage, end) != nil:
			result.Complete++
		default:
			starts, result.Instants = append(starts, start), append(result.Instants, end)
		}
		start = end
	}
	if len(result.Instants) > 0 && !op.SkipUpstreamWait {
		result.Warnings = append(result.Warnings, fs.upstreamWarnings(j, result.Instants[0])...)
	}
	return result, starts, nil
}
