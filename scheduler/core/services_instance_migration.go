package core

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Releases up to a514cb21 record no instances. A leader that follows one of them, also after a downgrade, replays the
// tasks that are still kept as the events that they would have caused.

// recordsInstances reports whether the last leader has kept the records up to date. It is nil after a restore.
func recordsInstances(leader *record.Leader, cluster *record.Cluster) bool {
	if n := len(cluster.Restores); leader == nil && n > 0 {
		return cluster.Restores[n-1].RecordsInstances
	}
	return leader.GetRecordsInstances()
}

// upgradeAll upgrades the services that need it, before a new leader writes its record.
func (sv *services) upgradeAll() {
	isUpToDate := recordsInstances(sv.leader, sv.cluster)
	for _, key := range sortedKeys(sv.jobByKey) {
		j := sv.jobByKey[key]
		wasQuarantined := j.rec.Stable != 0 && j.rec.SettledThrough == 0 // during the upgrade
		if j.kind() == api.KindService && (!isUpToDate || wasQuarantined) {
			sv.trace.job(j, Loading)
			sv.upgradeInstances(j)
		}
	}
}

// releasedRollback ends the reason of a deploy of a514cb21 whose rollback is complete. If update.before had not
// succeeded, nothing else says that the rollback has undone an earlier deploy.
const releasedRollback = "; the instances are back on deploy "

// upgradeInstances brings the records of a service's instances up to date.
func (sv *services) upgradeInstances(j *job) {
	for _, d := range j.deploys {
		isComplete := d.rec.Number == j.rec.Stable || d.rec.State == deploySucceeded || d.isUndone()
		isBack := d.rec.AwaitsBefore() && strings.Contains(d.rec.Reason, releasedRollback)
		hasSettled := isBack || isComplete && !d.rec.AwaitsBefore()
		if hasSettled && j.rec.Stable != 0 && d.class.generation > j.rec.SettledThrough {
			sv.settleThrough(j, d.class.version())
		}
	}
	for i, s := range j.slots {
		if _, isSteady := j.steadyOn(uint32(i)); isSteady && s.stored == nil {
			continue
		}
		tasks := s.unrecordedTasks()
		for _, t := range tasks {
			sv.replayTask(t)
			sv.replayOverlap(t, tasks)
		}
		sv.replayExpired(j, uint32(i))
		sv.applyToInstance(j, uint32(i)) // drops a record that is out of date
	}
	sv.replayFailedDeploys(j)
	if r := j.inProgress(); r != nil && !r.isBlueGreen() && j.inheritsStopFirst(r.deploy) {
		sv.editRollout(r).StopsFirst = true
		r.policy = steps.PolicyOf(r.deploy.class.spec, r.deploy.rec, r.rec)
	}
}

// unrecordedTasks returns the kept tasks in order, from the first that has changed since the instance's record has.
func (s *slot) unrecordedTasks() []*task {
	tasks := slices.DeleteFunc(slices.Concat(s.ended, s.live), func(t *task) bool { return t.class == nil })
	slices.SortFunc(tasks, func(a, b *task) int { return cmp.Compare(a.rec.Attempt, b.rec.Attempt) })
	for i, t := range tasks {
		if max(t.rec.CreatedAt, t.rec.LaunchedAt, cmp.Or(t.rec.StopAt, t.rec.EndedAt)) > s.record().GetUpdatedAt() {
			return tasks[i:]
		}
	}
	return nil
}

func (sv *services) replayTask(t *task) {
	j, number := t.job, t.rec.Instance
	s := j.slot(number)
	if s.servedBy() != nil {
		return
	}
	if agent := s.record().GetAgent(); t.rec.Pin != "" && t.rec.Pin != agent {
		state := s.state()
		if agent != "" { // another agent had the number
			state = instance.State{}
		}
		sv.setInstanceState(j, number, state, t.rec.Pin)
	}
	sv.applyToInstance(j, number, t.pastEvents()...)
	sv.replayPlace(t)
}

// pastEvents returns the events of a task's life so far.
func (t *task) pastEvents() (events []instance.Event) {
	j, version := t.job, t.class.version()
	isTarget := version == j.target().class.version()
	isActive := t.live() && !t.stopping()
	if t.rec.OnlyTask && isTarget {
		events = append(events, j.movedTo(version))
	}
	if t.class.isStateful() && t.rec.LaunchedAt != 0 {
		events = append(events, instance.OpenedVolumes{Version: version})
	}
	if isActive && !isTarget && j.isRollingBack() { // the last leader chose to keep it
		events = append(events, instance.Stays{On: version, Basis: instance.AwaitsRollback})
	}
	if !isActive && !t.isOfAbandonedSet() {
		events = append(events, t.departure()...)
	}
	if t.live() {
		return events
	}
	if t.rec.LaunchedAt != 0 {
		events = append(events, instance.Ended{Deploy: j.newestDeployAt(t.rec.EndedAt), WasStopped: t.stopping()})
	}
	return append(events, j.settled())
}

// isOfAbandonedSet reports whether a task is of a blue-green set that was given up before it got the traffic.
func (t *task) isOfAbandonedSet() bool {
	j, spec, version := t.job, t.class.spec, t.class.version()
	stable := j.deploy(j.rec.Stable)
	if stable == nil || version <= stable.class.version() || version == j.target().class.version() {
		return false
	}
	return spec.Update.Strategy == api.StrategyBlueGreen && !steps.ForbidsOverlap(stable.class.spec, spec)
}

func (j *job) newestDeployAt(at int64) (number uint32) {
	for _, d := range j.deploys {
		if d.rec.CreatedAt <= at {
			number = d.rec.Number
		}
	}
	return number
}

func (sv *services) replayPlace(t *task) {
	if t.hasServed() { // which ended the wait for the places of earlier tasks
		sv.keepOnly(t.job, t.rec.Instance, nil)
	}
	hasMadeWay := t.stopping() && t.rec.GetHeldAgent() != "" && t.rec.LaunchedAt != 0
	if hasMadeWay {
		sv.addPlace(t, t.rec.GetHeldAgent())
	} else {
		sv.keepPlaceOfCrashed(t)
	}
}

func (sv *services) replayOverlap(t *task, all []*task) {
	overlaps := func(other *task) bool { return other.rec.Attempt > t.rec.Attempt && other.rec.LaunchedAt != 0 }
	if t.live() && t.stopping() && !t.rec.Overlapped && slices.ContainsFunc(all, overlaps) {
		sv.editTask(t).Overlapped = true
	}
}

// replayExpired assumes that an instance has served if its tasks have expired, and nothing says that its job has
// waited for it in vain.
func (sv *services) replayExpired(j *job, number uint32) {
	s := j.slot(number)
	t, state := s.newest(), s.state()
	hasExpiredTasks := t != nil && int(t.rec.Attempt) > len(s.ended)+len(s.live)
	isRecorded := s.record() != nil && s.record().UpdatedAt < sv.now
	if !hasExpiredTasks || isRecorded || state.Served != reconcile.None || j.awaitsFirstStart(number) {
		return
	}
	if stable := j.stableVersion(); t.class.version() == stable {
		state.Served = stable
		sv.setInstanceState(j, number, state, t.rec.Pin)
	}
}

// awaitsFirstStart reports whether a scaling is open that may have added an instance.
func (j *job) awaitsFirstStart(number uint32) bool {
	return j.isScaling() && int(number) >= j.target().class.spec.InitialInstances()
}

// If the tasks of a paused service have expired before the upgrade, only the reason of its failed deploy still says
// which version has opened a volume. These are the texts of a514cb21.
var releasedMix = regexp.MustCompile(`instances? (\d+)(?: to (\d+))? runs? deploy (\d+)`)

const releasedFailure = "instance %d failed"

// replayFailedDeploys commits the instances that have volumes, but neither tasks nor a record.
func (sv *services) replayFailedDeploys(j *job) {
	set := sv.storage.byJob[j.rec.Key]
	if set == nil {
		return
	}
	for _, v := range set.all {
		number := v.rec.Instance
		if s := j.slot(number); !v.rec.IsAttached() || s.record() != nil || len(s.live)+len(s.ended) > 0 {
			continue
		}
		for _, d := range j.deploys {
			if opener := j.deploy(d.leftInstanceOn(number)); opener != nil && opener.isStateful() {
				sv.applyToInstance(j, number, instance.OpenedVolumes{Version: opener.class.version()}, j.settled())
			}
		}
	}
}

// leftInstanceOn returns the number of the deploy that a failed one has left an instance on, or 0 if it does not say.
func (d *deploy) leftInstanceOn(number uint32) uint32 {
	if d.rec.State != deployFailed || d.rec.AwaitsBefore() {
		return 0
	}
	parse := func(digits string) uint32 {
		n, _ := strconv.ParseUint(digits, 10, 32) // 0 if there are none
		return uint32(n)
	}
	for _, match := range releasedMix.FindAllStringSubmatch(d.rec.Reason, -1) {
		if first := parse(match[1]); first <= number && number <= max(first, parse(match[2])) {
			return parse(match[3])
		}
	}
	if strings.Contains(d.rec.Reason, fmt.Sprintf(releasedFailure, number)) {
		return d.rec.Number
	}
	return 0
}
