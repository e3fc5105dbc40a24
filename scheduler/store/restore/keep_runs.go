package restore

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/rungroup"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
)

// keepFinishedRuns keeps the ends of runs, so that none is repeated, and everything that is derived from them.
func keepFinishedRuns(k *keeper) {
	if k.later == nil {
		return
	}
	r := runKeeper{keeper: k, old: indexRuns(k.state), newer: indexRuns(k.later), firstLost: map[string]int64{}}
	r.takeGroups()
	r.continueKnown()
	r.dropLost()
	r.takeFinished()
	r.dropCreated()
	r.takeResults()
	r.takeBeforeRuns()
	k.note("the ends of runs", r.ended)
}

// runIndex has the runs of a state. Its maps are by the keys of runs.
type runIndex struct {
	runs     map[string]*record.Run
	accepted map[string]*record.Run // those that a large request has yet to create
	// families has each run that belongs to no other, with the runs of its workflow. The first may have expired.
	families map[string][]*record.Run
	tasks    map[string][]*record.Task
}

func indexRuns(s *contents.State) runIndex {
	x := runIndex{runs: maps.Collect(recordsOf[*record.Run](s, record.PrefixRun)), accepted: map[string]*record.Run{},
		families: map[string][]*record.Run{}, tasks: map[string][]*record.Task{}}
	for key, run := range x.runs {
		for above := run; above.GetParent().GetRun() != ""; above = x.runs[key] {
			key = record.RunKey(above.Parent.Job, above.Parent.Run)
		}
		x.families[key] = append(x.families[key], run)
	}
	for _, t := range recordsOf[*record.Task](s, record.PrefixTask) {
		if key := record.RunKey(t.Job, t.Run); t.Run != "" {
			x.tasks[key] = append(x.tasks[key], t)
		}
	}
	for _, a := range recordsOf[*record.AcceptedRuns](s, record.PrefixAccepted) {
		for _, run := range a.Runs {
			if !a.Staged {
				x.accepted[record.RunKey(a.Job, run.Id)] = run
			}
		}
	}
	return x
}

// isUnfinished is false for a run that has ended, and for one that the state does not have.
func (x runIndex) isUnfinished(key string) bool {
	return x.accepted[key] != nil || !hasEnded(x.runs[key])
}

// hasEnded accepts nil for a run that has left the state.
func hasEnded(run *record.Run) bool { return run == nil || run.State.Terminal() }

// isScheduled reports whether a schedule has created a run. Only then is its ID nothing but a time.
func isScheduled(run *record.Run) bool { return run.Instant != 0 && !strings.Contains(run.Id, "-") }

// runKeeper holds the state of keepFinishedRuns. A run is lost if it began after the backup, and has not ended.
type runKeeper struct {
	*keeper
	old, newer runIndex
	firstLost  map[string]int64 // by job: the earliest scheduled time that is left to the schedule
	ended      []string
}

// takeGroups takes the counts of run groups. dropLost corrects them.
func (r *runKeeper) takeGroups() {
	for _, s := range []*contents.State{r.state.Clone(), r.later} {
		for key, g := range recordsOf[*record.RunGroup](s, record.PrefixRunGroup) {
			r.takeOfJob(g.Job, key)
		}
		for key, u := range recordsOf[*record.UnrepairedRun](s, record.PrefixUnrepaired) {
			r.takeOfJob(u.Job, key)
		}
	}
}

func (r *runKeeper) takeOfJob(job, key string) {
	if r.laterJob(job) != nil {
		r.take(key)
	}
}

// continueKnown updates the unfinished runs of the backup.
func (r *runKeeper) continueKnown() {
	for _, key := range slices.Sorted(maps.Keys(r.old.families)) {
		run, family := r.old.runs[key], r.old.families[key]
		switch {
		case hasEnded(run):
			continue
		case r.laterJob(run.Job) == nil:
			r.dropUnfinished(family)
			r.cancel(run, "its job was removed after the restored backup")
		case !r.hasProgressed(key):
			continue
		case !r.canContinue(key):
			r.setBack = append(r.setBack, run)
			continue
		default:
			r.dropUnfinished(family)
			r.takeFamily(key)
		}
		for _, each := range family {
			if !hasEnded(each) && !r.newer.isUnfinished(record.KeyOf(each)) {
				r.ended = append(r.ended, each.Job+"/"+each.Id)
			}
		}
	}
}

// hasProgressed reports whether a run, or one of its workflow's tasks, has ended since the backup.
func (r *runKeeper) hasProgressed(key string) bool {
	return hasEnded(r.newer.runs[key]) || slices.ContainsFunc(r.newer.families[key], func(run *record.Run) bool {
		old := r.old.runs[record.KeyOf(run)]
		return hasEnded(run) && (old == nil || !hasEnded(old))
	})
}

// canContinue reports whether the backup has the deploys that a later family still needs.
func (r *runKeeper) canContinue(key string) bool {
	for _, run := range r.newer.families[key] {
		if hasEnded(run) {
			continue
		}
		isOfNewerDeploy := func(t *record.Task) bool { return !t.State.Terminal() && !r.hasDeploy(t.Job, t.Deploy) }
		if !r.hasDeploy(run.Job, run.Deploy) || slices.ContainsFunc(r.newer.tasks[record.KeyOf(run)], isOfNewerDeploy) {
			return false
		}
	}
	return true
}

func (r *runKeeper) hasDeploy(job string, number uint32) bool {
	return r.laterJob(job) != nil && r.state.Get(record.DeployKey(job, number)) != nil
}

// dropUnfinished deletes the unfinished runs of a family of the backup, with their tasks.
func (r *runKeeper) dropUnfinished(family []*record.Run) {
	for _, run := range family {
		if hasEnded(run) {
			continue
		}
		r.state.Delete(record.KeyOf(run))
		for _, t := range r.old.tasks[record.KeyOf(run)] {
			r.state.Delete(record.KeyOf(t))
		}
	}
}

// takeFamily takes the later runs of a family, with their tasks, as far as the backup has their jobs.
func (r *runKeeper) takeFamily(key string) {
	for _, run := range r.newer.families[key] {
		if r.laterJob(run.Job) == nil {
			continue
		}
		r.take(record.KeyOf(run))
		r.takeParameters(run)
		for _, t := range r.newer.tasks[record.KeyOf(run)] {
			r.take(record.KeyOf(t))
		}
	}
}

func (r *runKeeper) takeParameters(run *record.Run) {
	if key := run.SharedKey(); key != "" && r.state.Get(key) == nil {
		r.take(key)
	}
}

// isKnown reports whether the backup has a run.
func (r *runKeeper) isKnown(key string) bool {
	return r.old.runs[key] != nil || r.old.accepted[key] != nil
}

const lostReason = "it began after the restored backup"

// dropLost leaves the times of lost runs to their schedules, unless that would repeat a later run too. One in a group
// counts as cancelled, so that the group neither waits for it nor succeeds without it.
func (r *runKeeper) dropLost() {
	lastEnded := map[string]int64{} // by job: the latest scheduled time whose run has ended
	for key := range r.newer.families {
		if run := r.newer.runs[key]; run != nil && hasEnded(run) && isScheduled(run) {
			lastEnded[run.Job] = max(lastEnded[run.Job], run.Instant)
		}
	}
	for key := range r.newer.families {
		run := r.newer.runs[key]
		if hasEnded(run) || r.isKnown(key) || r.laterJob(run.Job) == nil {
			continue
		}
		if isScheduled(run) && run.Instant < lastEnded[run.Job] {
			r.decideOvertaken(run)
			continue
		}
		if first, ok := r.firstLost[run.Job]; isScheduled(run) && (!ok || run.Instant < first) {
			r.firstLost[run.Job] = run.Instant
		}
		if run.Group != "" {
			r.takeParameters(run)
			r.cancel(run, lostReason)
		}
	}
	for key, run := range r.newer.accepted {
		job := strings.TrimSuffix(strings.TrimPrefix(key, record.PrefixRun), "/"+run.Id)
		group := record.RunGroupKey(job, run.Group)
		if g := recordOf[*record.RunGroup](r.state, group); g != nil && !r.isKnown(key) && r.laterJob(job) != nil {
			g.Cancelled++ // its parameters may be incomplete, so it cannot be rerun
			r.put(group, g)
		}
	}
}

// decideOvertaken applies the policy for missed runs to a lost run whose schedule has moved past it.
func (r *runKeeper) decideOvertaken(run *record.Run) {
	r.takeParameters(run)
	deploy := recordOf[*record.Deploy](r.state, record.DeployKey(run.Job, run.Deploy))
	spec, err := api.ParseSpec(deploy.GetSpec())
	if err != nil || spec.Schedule == nil || spec.Schedule.MissedAfterRestore() == api.MissedSkip {
		r.cancel(run, lostReason)
		return
	}
	r.put(record.KeyOf(run), &record.Run{
		Job: run.Job, Id: run.Id, Deploy: run.Deploy, State: record.RunState_RUN_STATE_WAITING,
		Instant: run.Instant, Since: run.Since, Zone: run.Zone, CreatedAt: run.CreatedAt,
		Parameters: run.Parameters, Shared: run.Shared, Priority: run.Priority, Retries: run.Retries,
	})
}

// cancel stores an unfinished run as cancelled, without its tasks, and counts that in its group.
func (r *runKeeper) cancel(unfinished *record.Run, reason string) {
	run := proto.CloneOf(unfinished)
	run.State, run.Reason, run.EndedAt = record.RunState_RUN_STATE_CANCELLED, reason, r.At
	run.Task, run.Progress = "", nil
	r.put(record.KeyOf(run), run)
	key := record.RunGroupKey(run.Job, run.Group)
	if g := recordOf[*record.RunGroup](r.state, key); g != nil {
		r.put(record.UnrepairedKey(run.Job, run.Group, run.Id), rungroup.End(g, run))
		r.put(key, g)
	}
}

// takeFinished takes the runs that have both begun and ended since the backup.
func (r *runKeeper) takeFinished() {
	for key := range r.newer.families {
		if r.old.runs[key] == nil && hasEnded(r.newer.runs[key]) {
			r.takeFamily(key)
		}
	}
}

// dropCreated takes the runs that have ended out of the backup's large requests, which would create them again.
func (r *runKeeper) dropCreated() {
	for key, a := range recordsOf[*record.AcceptedRuns](r.state.Clone(), record.PrefixAccepted) {
		if a.Staged || r.laterJob(a.Job) == nil {
			continue
		}
		inputsKey := record.AcceptedKey(a.Job, a.Inputs)
		inputs := recordOf[*record.AcceptedRuns](r.state, inputsKey)
		for i := len(a.Runs) - 1; i >= 0; i-- {
			if r.newer.isUnfinished(record.RunKey(a.Job, a.Runs[i].Id)) {
				continue
			}
			a.Runs = slices.Delete(a.Runs, i, i+1)
			if inputs != nil {
				inputs.Runs = slices.Delete(inputs.Runs, i, i+1)
			}
		}
		if len(a.Runs) == 0 {
			r.state.Delete(key)
			r.state.Delete(inputsKey)
			continue
		}
		r.put(key, a)
		if inputs != nil {
			r.put(inputsKey, inputs)
		}
	}
}

// takeResults takes what jobs remember of their finished runs, and how far their schedules have got.
func (r *runKeeper) takeResults() {
	for key, j := range recordsOf[*record.Job](r.state.Clone(), record.PrefixJob) {
		newer := r.laterJob(j.Key)
		if newer == nil {
			continue
		}
		through := newer.DecidedThrough
		if first, ok := r.firstLost[j.Key]; ok {
			through = min(through, first-1)
		}
		j.DecidedThrough = max(j.DecidedThrough, through)
		j.LastRunAt = max(j.LastRunAt, min(newer.LastRunAt, through))
		j.Results, j.AwaitsSuccess, j.Late = newer.Results, newer.AwaitsSuccess, newer.Late
		r.put(key, j)
		r.take(record.CoverageKey(j.Key))
	}
}

// takeBeforeRuns tells the unfinished deploys of the backup how their update.before has ended.
func (r *runKeeper) takeBeforeRuns() {
	for _, rollout := range recordsOf[*record.Rollout](r.state.Clone(), record.PrefixRollout) {
		key := record.DeployKey(rollout.Job, rollout.Deploy)
		d := recordOf[*record.Deploy](r.state, key)
		if d.GetBefore() == nil || d.Before.State.Terminal() {
			continue
		}
		switch newer := recordOf[*record.Deploy](r.later, key).GetBefore(); {
		case newer == nil || r.laterJob(d.Job) == nil:
			d.Before.State = record.RunState_RUN_STATE_CANCELLED
			d.Before.Reason = "its result is unknown after a restore"
		case newer.State.Terminal():
			d.Before = newer
		}
		r.put(key, d)
	}
}
