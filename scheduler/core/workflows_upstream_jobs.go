package core

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/core/interval"
)

// upstreamWait returns the reason why a workflow run cannot start yet ("" if it can) and the dependency that it waits
// for. blocked means that the wait will not end without user action.
func (fs *workflows) upstreamWait(w *run) (reason string, dep dependency, blocked bool) {
	if w.rec.TeardownsOnly {
		return "", dependency{}, false
	}
	if reason := fs.markWaitReason(w); reason != "" {
		return reason, dependency{job: w.rec.Job}, false
	}
	if w.rec.SkipUpstreamWait {
		return "", dependency{}, false
	}
	for _, a := range w.class().spec.After {
		fs.charge(unitsPerInstant)
		j, dep := fs.jobByKey[a.Job], dependency{job: a.Job}
		latest := a.Interval == api.IntervalLatest || w.rec.Instant == 0
		switch {
		case fs.quarantined.jobs[a.Job] != nil:
			return fmt.Sprintf("waits for %s, which is quarantined", a.Job), dep, true
		case j == nil:
			return fmt.Sprintf("waits for %s, which does not exist", a.Job), dep, true
		case !j.target().class.spec.MayDepend(w.rec.Job):
			return fmt.Sprintf("waits for %s, whose owners do not allow that any more", a.Job), dep, true
		case latest && j.coverage.GetLatest() == "":
			return fmt.Sprintf("waits for a successful run of %s", a.Job), dep, false
		case latest && j.isBusy(&fs.ledger):
			return fmt.Sprintf("waits for %s, which has an unfinished run", a.Job), dep, false
		case latest && j.isScheduled() && j.hasDueInstant(fs.wall()/1000): // it may be held for Mesos
			return fmt.Sprintf("waits for %s, which is due", a.Job), dep, false
		case latest:
		case j.cron == nil:
			return fmt.Sprintf("waits for %s, which has no schedule any more", a.Job), dep, true
		default:
			dep.instant = j.firstUnready(&fs.ledger, w.rec.Since, w.rec.Instant)
			if dep.instant != 0 {
				remedy := j.remedy(dep.instant)
				return fmt.Sprintf("waits for the run of %s that is due at %s%s", a.Job, j.cron.Format(dep.instant),
					remedy), dep, remedy != ""
			}
		}
	}
	return "", dependency{}, false
}

// remedy returns advice for the user if the job's run for an instant will not start by itself, and "" if it will.
func (j *job) remedy(instant int64) string {
	const stuck = ", which has not succeeded and will not run by itself: "
	switch {
	case j.rec.Paused:
		return ", but that job is paused"
	case instant > j.rec.DecidedThrough || j.hasUnfinished(instant):
		return ""
	case j.kind() == api.KindWorkflow:
		return stuck + "rerun it, or `" + j.cron.BackfillCommand(j.rec.Key, j.cron.Before(instant), instant) + "`"
	}
	return stuck + "`perigee rerun` its run, or if it is the last due time, `perigee run " + j.rec.Key + "`; " +
		"to go ahead without it, cancel this run and rerun it with --ignore-after"
}

// firstUnready returns an instant of a scheduled job in (since, through] that is not complete or has an unfinished run,
// 0 if there is none. If the range has no instant, it checks the next one. Instants before the job's first known run
// are ignored.
func (j *job) firstUnready(l *ledger, since, through int64) int64 {
	if known := interval.KnownSince(j.coverage); known != 0 {
		since = max(since, known)
	} else if last := j.cron.Before(through + 1); last > since {
		return last
	}
	first := j.cron.Next(since)
	through = max(through, first)
	for at := first; at != 0 && at <= through; {
		l.charge(unitsPerInstant)
		span := interval.SpanAt(j.coverage, at)
		if span == nil {
			return at
		}
		at = j.cron.Next(span.Through)
	}
	return j.firstUnfinished(l, first, through)
}

// firstUnfinished returns the first instant from first up to through that has an unfinished run, 0 if there is none. It
// visits the instants or the runs, whichever are fewer.
func (j *job) firstUnfinished(l *ledger, first, through int64) (found int64) {
	for left := (j.runs.n + j.accepted.n) / visitsPerUnit; left > 0; left-- {
		l.charge(unitsPerInstant)
		if j.hasUnfinished(first) {
			return first
		}
		if first = j.cron.Next(first); first == 0 || first > through {
			return 0
		}
	}
	for rec := range j.allRuns {
		if rec.State.Terminal() {
			break
		}
		if at := dueTimeOf(rec); at >= first && at <= through && (found == 0 || at < found) {
			found = at
		}
	}
	return found
}

func (j *job) hasUnfinished(instant int64) bool {
	return j.coveringRun(instant) != "" || j.runs.manual[instant] > 0
}

// isBusy reports whether the job has unfinished runs, apart from waiting ones that are older than its newest result.
func (j *job) isBusy(l *ledger) bool {
	if j.runs.active > 0 || j.runs.begun.Len() > 0 || j.accepted.n > 0 {
		return true
	}
	for r := j.runs.last; r != nil; r = r.prev {
		l.charge(1)
		if isNewest(j.coverage, r.rec) {
			return true
		}
	}
	return false
}

// upstreamWarnings returns a warning for each upstream job that the workflow's run for an instant would not wait for,
// because the instant precedes that job's known runs.
func (fs *workflows) upstreamWarnings(j *job, instant int64) (warnings []string) {
	for _, a := range j.target().class.spec.After {
		up := fs.jobByKey[a.Job]
		if a.Interval == api.IntervalLatest || up == nil || up.cron == nil ||
			!up.target().class.spec.MayDepend(j.rec.Key) {
			continue
		}
		if known := interval.KnownSince(up.coverage); known >= instant {
			warnings = append(warnings,
				fmt.Sprintf("%s has no known runs for the time before %s, so earlier intervals "+
					"do not wait for their own: if they need its data, backfill it first",
					a.Job, up.cron.Format(known)))
		}
	}
	return warnings
}

// dependents maps a job's key to the workflows that wait for it or run it in any of their deploys, since a run may use
// an old one. The lists are sorted.
type dependents map[string][]*job

// add registers a workflow as a dependent of the jobs that its deploy d waits for or runs.
func (ds dependents) add(j *job, d *deploy) {
	for _, key := range flow.OtherJobs(d.class.spec) {
		list := ds[key]
		if i, ok := slices.BinarySearchFunc(list, j.rec.Key,
			func(o *job, key string) int { return cmp.Compare(o.rec.Key, key) }); !ok {
			ds[key] = slices.Insert(list, i, j)
		}
	}
}

// remove unregisters a removed workflow.
func (ds dependents) remove(j *job) {
	if j.kind() != api.KindWorkflow {
		return
	}
	for key, list := range ds {
		ds[key] = slices.DeleteFunc(list, func(o *job) bool { return o == j })
	}
}

// touchDependents makes dependent workflows recheck a job that was deployed or removed.
func (s *state) touchDependents(j *job) {
	for _, other := range s.dependents[j.rec.Key] {
		other.runs.releaseAll(j.rec.Key)
		s.touch(other)
	}
}

// dependentRun returns an unfinished run of another workflow that runs j or one of its task jobs, or nil. To restore
// that run, the next leader needs the job's runs even if they have ended.
func (s *state) dependentRun(j *job) *run {
	all := []*job{j}
	if j.kind() == api.KindWorkflow {
		all = append(all, s.taskJobsOf(j)...)
	}
	for _, needed := range all {
		if w := s.dependents.activeRunUsing(needed); w != nil {
			return w
		}
	}
	return nil
}

// activeRunUsing returns an unfinished workflow run with a task that names j in its run field, and has run it or still
// may. The workflow that j belongs to does not count, since they are removed together.
func (ds dependents) activeRunUsing(j *job) *run {
	for _, workflow := range ds[j.rec.Key] {
		if workflow == j.workflow {
			continue
		}
		for _, w := range workflow.runs.begun.runs {
			for _, n := range w.workflow.graph.TasksThatRun(j.rec.Key) {
				if s := w.workflow.tasks[n.Index]; !w.workflow.state(n).Ended() || s != nil && len(s.runs) > 0 {
					return w
				}
			}
		}
	}
	return nil
}
