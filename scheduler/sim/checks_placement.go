package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// spreadWait is how long the volumes of a spread service wait for an unavailable agent in a better domain, in ms.
const spreadWait = 5 * 60_000

// checkPlacements checks the tasks that a step launches, and the volumes that it places.
func (d *decision) checkPlacements() {
	for _, t := range d.launched {
		d.checkLaunch(t)
		if t.Run != "" {
			d.checkRunLimits(t)
		}
	}
	for _, wr := range d.Writes {
		if v, ok := wr.Record.(*record.Volume); ok && d.isNewVolume(v) {
			d.checkVolumePlaced(v)
		} else if ok && d.wasOrphaned(v) && v.IsAttached() && v.Orphaned == "" {
			d.checkVolumeReturned(v)
		}
	}
}

// returnObstacle checks limits and apart for an instance with orphaned volumes. Its fixed port counts at its launch,
// and so do the jobs that it can preempt.
func (f fit) returnObstacle(at site) string {
	others := *f.layout
	others.residents = slices.DeleteFunc(slices.Clone(others.residents), func(r *resident) bool {
		mayPreempt := f.c.w.has(withPreemption) && isProduction(f.slot.job) && !isProduction(r.job)
		return r.slot == f.slot && r.task.GetRun() == "" || !f.strict && mayPreempt && r.agent == at.agent
	})
	f.layout = &others
	if broken := f.ruleObstacle(at); broken != f.portObstacle(at, true) {
		return broken
	}
	return ""
}

func (d *decision) isNewVolume(v *record.Volume) bool {
	before, written := d.previous[record.VolumeKey(v.Job, v.Id)]
	return written && before == nil && !v.Adopted
}

// isNew reports whether the step has placed a resident.
func (d *decision) isNew(r *resident) bool {
	if r.volumes == nil {
		return slices.Contains(d.launched, r.task)
	}
	return !slices.ContainsFunc(r.volumes, func(v *record.Volume) bool { return !d.isNewVolume(v) })
}

// choiceObstacle returns the rule that the choice of an agent for a new resident breaks, or "".
func (d *decision) choiceObstacle(f fit, at site, isSelf func(*resident) bool) string {
	if d.isBarred(at.host) {
		return "the machine is held"
	}
	others := *f.layout
	others.residents, f.layout = slices.DeleteFunc(slices.Clone(others.residents), isSelf), &others
	f.isOffered = true
	near := f.nearObstacle(at)
	// The step may have placed these later, without the same rules.
	others.residents = slices.DeleteFunc(others.residents, func(r *resident) bool {
		tasks := d.live.slots[r.slot]
		if r.task != nil {
			tasks = []*record.Task{r.task}
		}
		hasSameSpec := (r.volumes == nil || f.spec.IsStateful()) &&
			slices.ContainsFunc(tasks, func(t *record.Task) bool { return f.specOf(t) == f.spec })
		return d.isNew(r) && r.job == f.slot.job && !hasSameSpec
	})
	broken := cmp.Or(f.agentObstacle(at), f.ruleObstacle(at))
	others.residents = slices.DeleteFunc(others.residents, d.isNew)
	if broken == "" && f.nearObstacle(at) != "" {
		return near
	}
	return broken
}

func (d *decision) checkLaunch(t *record.Task) {
	f, at := d.layout().fitOf(t, false), site{d.c.w.byHost[t.Host], t.Agent}
	broken := f.agentObstacle(at)
	switch {
	case d.hold(t.Host).DrainedAt != 0:
		broken = "the machine is drained"
	case slices.ContainsFunc(f.reservedPorts(at), func(port uint32) bool { return slices.Contains(t.Ports, port) }):
		broken = "it takes the fixed port of a reservation"
	case t.Pin == "" && !f.spec.IsStateful():
		broken = d.choiceObstacle(f, at, func(r *resident) bool { return r.task == t })
	case f.spec.IsStateful() && !isOneOff(t.Job):
		broken = cmp.Or(broken, f.stageObstacle(at))
	}
	if broken != "" {
		d.c.fail("placement rules hold for a task: %s of %s is launched on %s, but %s", t.Id, t.Job, t.Host, broken)
	}
}

// checkRunLimits checks max_running, and the quota of CPUs, in which a job with volumes has paid for its runs.
func (d *decision) checkRunLimits(t *record.Task) {
	l := d.layout()
	if limit := l.targetOf(l.job(t.Job)).MaxRunning; limit > 0 && l.launchedRuns(t.Job) > limit {
		d.c.fail("max_running holds: %s has launched %d runs, of %d", t.Job, l.launchedRuns(t.Job), limit)
	}
	allowed := l.allowanceOf(t.Job)
	if allowed == nil || allowed.Cpus == nil || l.specOf(t).IsStateful() {
		return
	}
	lent := l.lentCPUs(t.Job)
	if lent >= needsOf(l.specOf(t), t).CPUs-overhead.CPUs {
		return
	}
	used := -lent
	counts := func(job string) bool { return l.allowanceOf(job) == allowed && !l.isQuarantined(job) }
	for _, j := range l.jobs() {
		if spec := l.targetOf(j); spec.Kind == api.KindService && counts(j.Key) {
			used += placement.NeedsOf(spec.Spec).CPUs * int64(j.Instances)
		}
	}
	for _, r := range l.residents {
		isLater := r.task != nil && d.launchOrder(r.task) > d.launchOrder(t) // and is checked in its turn
		if r.task.GetRun() != "" && !l.specOf(r.task).IsStateful() && counts(r.job) && !isLater {
			used += r.needs.CPUs - overhead.CPUs
		}
	}
	if used > *allowed.Cpus {
		d.c.fail("quotas hold: with %s of %s, its team uses %d of %d mCPUs", t.Id, t.Job, used, *allowed.Cpus)
	}
}

// lentCPUs returns the quota that a service lends to a job while it waits for that job's update.before.
func (l *layout) lentCPUs(job string) int64 {
	owner := l.job(job).Workflow
	r := l.rollout(owner)
	if !r.IsBefore() {
		return 0
	}
	j, next := l.job(owner), l.c.specOf(l.deploy(owner, r.Deploy))
	instances := max(j.Instances, j.TimedScale().GetInstances(), r.GetInstancesAfter())
	if next.Autoscale != nil {
		instances = max(instances, uint32(next.Autoscale.MinInstances()))
	}
	return int64(instances) * max(placement.NeedsOf(l.targetOf(j).Spec).CPUs, placement.NeedsOf(next.Spec).CPUs)
}

// checkVolumePlaced checks that a new volume's agent suits one of the specs that it may be for.
func (d *decision) checkVolumePlaced(v *record.Volume) {
	l, at := d.layout(), site{d.c.w.byHost[v.Host], v.Agent}
	own, broken := l.reservationOf(slot{v.Job, v.Instance}), ""
	if own == nil {
		return
	}
	for _, spec := range own.specs {
		f := fit{layout: l, slot: own.slot, spec: spec, needs: needsOf(spec, nil)}
		switch {
		case !slices.ContainsFunc(spec.Volumes, func(s api.Volume) bool { return s.Name == v.Name }):
			continue
		case d.isNew(own):
			broken = cmp.Or(d.choiceObstacle(f, at, func(r *resident) bool { return r == own }), d.betterDomain(f, own))
		default:
			broken = f.agentObstacle(at)
		}
		if broken == "" {
			return
		}
	}
	d.c.fail("placement rules hold for a volume: %s of %s is placed on %s, but %s", v.Id, v.Job, v.Host, broken)
}

// betterDomain describes an agent that would have spread a new reservation better, and that was on offer or worth
// waiting for. It returns "" if there is none.
func (d *decision) betterDomain(f fit, own *resident) string {
	tasks := d.live.slots[own.slot]
	if f.spec.Spread == "" || len(tasks) != 1 || len(f.spec.MinShare) > 0 {
		return ""
	}
	others := *f.layout
	others.residents = slices.DeleteFunc(slices.Clone(others.residents), func(r *resident) bool { return r == own })
	f.layout, f.strict = &others, true
	attribute, here := f.spec.SpreadOver()[0], 0
	hasOtherRules := func(t *record.Task) bool { return t.Deploy != tasks[0].Deploy }
	for _, r := range others.residents {
		if d.isNew(r) && slices.ContainsFunc(d.live.slots[r.slot], hasOtherRules) {
			continue // it may have come later
		}
		if r.job == own.job && r.isReservation() && r.agent.value(attribute) == own.agent.value(attribute) &&
			d.agents[r.agentID].ID != "" {
			here++
		}
	}
	for _, at := range d.sites() {
		if f.siblingsIn(at, attribute) >= here || f.obstacle(at) != "" || d.isContested(at, own.job) ||
			d.isApartFromClaim(f, at) || f.avoids(at) || d.agents[at.id].ID == "" {
			continue
		}
		bar := d.hold(at.host).Bar
		willReturn := bar != nil && bar.Kind != hold.Decommission
		if willReturn && d.now-tasks[0].CreatedAt < min(spreadWait, f.spec.Update.Deadline.Millis()/2) {
			return fmt.Sprintf("the %[2]s of the held %[1]s has fewer instances", at.host, attribute)
		}
		if d.isUsable(at) && covers(d.offeredIn(at.id, f.spec.MesosRole), f.roomOn(at).Amounts) {
			return fmt.Sprintf("%s has room in a %s with fewer instances", at.host, attribute)
		}
	}
	return ""
}

// isContested reports whether an agent's free capacity may be promised to a pending task.
func (d *decision) isContested(at site, except string) bool {
	l := d.layout()
	isBusy := slices.ContainsFunc(l.residents, func(r *resident) bool { return r.agent == at.agent })
	return slices.ContainsFunc(l.liveTasks(), func(t *record.Task) bool {
		r := l.reservationOf(slotOf(t))
		return t.State == taskPending && (t.Job != except && isBusy || r != nil && r.agent == at.agent)
	})
}
