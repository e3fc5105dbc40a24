package service

import (
	"cmp"
	"iter"
	"slices"
	"sort"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Records are the stored state of the cluster at one time.
type Records interface {
	Deploys
	// JobTasks yields the tasks of a job, from an ID on.
	JobTasks(job, from string, yield func(*record.Task) bool)
	AbsentAgents() AbsentAgents
}

// Description describes a service. It is not safe for concurrent use.
type Description struct {
	Job *record.Job

	deploys  Deploys
	absent   AbsentAgents
	tasks    []*record.Task    // by instance and attempt
	versions map[uint32]uint32 // by deploy
}

// Describe describes a job's instances. It reads each task once, and omits those of runs.
func Describe(records Records, job *record.Job) *Description {
	d := &Description{Job: job, deploys: records, absent: records.AbsentAgents(), versions: map[uint32]uint32{}}
	records.JobTasks(job.Key, "", func(t *record.Task) bool {
		if t.Run == "" {
			d.tasks = append(d.tasks, t)
		}
		return true
	})
	slices.SortFunc(d.tasks, func(a, b *record.Task) int {
		return cmp.Or(cmp.Compare(a.Instance, b.Instance), cmp.Compare(a.Attempt, b.Attempt))
	})
	return d
}

// Route returns the route of one of the service's tasks.
func (d *Description) Route(t *record.Task) Route { return RouteOf(d.Job, d.absent, t) }

// Instance returns an instance, which may be surplus or have no task.
func (d *Description) Instance(number uint32) Instance {
	first := sort.Search(len(d.tasks), func(i int) bool { return d.tasks[i].Instance >= number })
	end := first
	for end < len(d.tasks) && d.tasks[end].Instance == number {
		end++
	}
	return InstanceOf(d.Job, d.absent, number, d.tasks[first:end])
}

// Instances yields the instances that the service should have, by position. Those of a paused service are included.
func (d *Description) Instances() iter.Seq2[int, Instance] {
	return func(yield func(int, Instance) bool) {
		for position := range int(d.Job.Instances) {
			if !yield(position, d.Instance(d.Job.InstanceAt(position))) {
				return
			}
		}
	}
}

// LiveTasks yields the live tasks with their routes, also the surplus ones, by instance and attempt.
func (d *Description) LiveTasks() iter.Seq2[*record.Task, Route] {
	return func(yield func(*record.Task, Route) bool) {
		for _, t := range d.tasks {
			if !t.State.Terminal() && !yield(t, d.Route(t)) {
				return
			}
		}
	}
}

// LastStopAt returns when Perigee last decided to stop one of the tasks that are still kept, in Unix ms, or 0.
func (d *Description) LastStopAt() (last int64) {
	for _, t := range d.tasks {
		last = max(last, t.StopAt)
	}
	return last
}

// Version returns the version of a deploy's tasks. Deploys that differ in nothing that affects a task share it.
func (d *Description) Version(deploy uint32) uint32 {
	version, isKnown := d.versions[deploy]
	if !isKnown {
		version = VersionOf(d.deploys, d.Job.Key, deploy)
		d.versions[deploy] = version
	}
	return version
}

// VersionOf is Description.Version for a single deploy.
func VersionOf(deploys Deploys, job string, deploy uint32) uint32 {
	if rec := deploys.Deploy(job, deploy); rec != nil {
		return rec.TaskGeneration()
	}
	return deploy
}

// OnVersion returns an instance as if it had only its tasks of one version.
func (d *Description) OnVersion(in Instance, version uint32) Instance {
	isOther := func(t *record.Task) bool { return d.Version(t.Deploy) != version }
	if !slices.ContainsFunc(in.Tasks, isOther) {
		return in
	}
	return InstanceOf(d.Job, d.absent, in.Number, slices.DeleteFunc(slices.Clone(in.Tasks), isOther))
}

// CountReadyByVersion counts the instances that have a ready task of each version, whether or not it is withheld.
func (d *Description) CountReadyByVersion() map[uint32]int {
	counts, lastCounted := map[uint32]int{}, map[uint32]uint32{}
	for t, route := range d.LiveTasks() {
		if !route.IsReady || route.IsSurplus {
			continue
		}
		if version := d.Version(t.Deploy); counts[version] == 0 || lastCounted[version] != t.Instance {
			counts[version]++
			lastCounted[version] = t.Instance
		}
	}
	return counts
}

// Successor returns the newest task of t's instance and version that came after t and is meant to stay, or nil.
func (d *Description) Successor(t *record.Task) *record.Task {
	for _, next := range slices.Backward(d.Instance(t.Instance).Tasks) {
		staysLive := !next.State.Terminal() && next.StopAt == 0
		if staysLive && next.Attempt > t.Attempt && d.Version(next.Deploy) == d.Version(t.Deploy) {
			return next
		}
	}
	return nil
}

// Move returns the live task that shows how far an instance has moved to a version, and another live one, which is
// ready if any other is. Both may be nil.
func (d *Description) Move(in Instance, version uint32) (next, old *record.Task) {
	for _, t := range in.Tasks {
		if t.State.Terminal() || t.IsPresumedLost() {
			continue
		}
		other := t
		if next == nil || d.isFurther(t, next, version) {
			next, other = t, next
		}
		if !old.GetReady() {
			old = other
		}
	}
	return next, old
}

// isFurther reports whether a task shows a move to a version better than an earlier one.
func (d *Description) isFurther(t, earlier *record.Task, version uint32) bool {
	if (t.StopAt == 0) != (earlier.StopAt == 0) {
		return t.StopAt == 0
	}
	return d.Version(t.Deploy) == version || d.Version(earlier.Deploy) != version
}
