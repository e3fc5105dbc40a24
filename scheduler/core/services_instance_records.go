package core

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// An instance's state is in its live task that has served, or else in its record.Instance. So neither the start of a
// service nor a deploy that starts first costs a write, and nothing changes when ended tasks expire.

// storedInstance is the record of an instance. rec is never modified, and is nil in the step that deletes it.
type storedInstance struct {
	rec       *record.Instance
	isChanged bool // in this step
}

// record returns the record of the instance, or nil.
func (s *slot) record() *record.Instance {
	if s.stored == nil {
		return nil
	}
	return s.stored.rec
}

// hasServed reports whether a task has been ready, and belongs to the set that gets the traffic.
func (t *task) hasServed() bool { return t.rec.ReadyAt != 0 && !t.isWithheld() }

// servedBy returns the newest task that has served the instance and is not stopping, or nil.
func (s *slot) servedBy() *task { return s.find((*task).hasServed) }

// state returns what the instance is committed to.
func (s *slot) state() instance.State {
	if t := s.servedBy(); t != nil {
		return instance.Serving(t.class.version(), t.class.isStateful()).After(t.job.settled())
	}
	return instance.StateOf(s.record())
}

// setInstanceState stores the state of an instance, and its agent if that is not "".
func (s *state) setInstanceState(j *job, number uint32, next instance.State, agent string) {
	old := j.slot(number).record()
	if next == instance.StateOf(old) && agent == old.GetAgent() {
		return
	}
	s.editInstance(j, number, func(rec *record.Instance) {
		next.StoreIn(rec)
		rec.Agent = agent
	})
}

// resetInstance drops the stored state of an instance, because a task serves it or it starts anew.
func (s *state) resetInstance(j *job, number uint32) {
	s.setInstanceState(j, number, instance.State{}, "")
}

// editInstance changes the record of an instance. It creates a missing record, and deletes an empty one.
func (s *state) editInstance(j *job, number uint32, change func(*record.Instance)) {
	rec := &record.Instance{Job: j.rec.Key, Number: number}
	if old := j.slot(number).record(); old != nil {
		rec = proto.CloneOf(old)
	}
	change(rec)
	if instance.StateOf(rec) == (instance.State{}) && rec.Agent == "" && len(rec.Places) == 0 {
		rec = nil
	}
	s.putInstance(j, number, rec)
}

// putInstance replaces the record of an instance. nil deletes it.
func (s *state) putInstance(j *job, number uint32, rec *record.Instance) {
	slot := j.slot(number)
	if slot.record() == rec {
		return
	}
	if slot.stored == nil {
		slot.stored = &storedInstance{}
	}
	slot.stored.rec = rec
	if !slot.stored.isChanged {
		slot.stored.isChanged = true
		s.write(record.InstanceKey(j.rec.Key, number), slot.flushRecord)
	}
}

// flushRecord returns the record to write at the end of a step, or nil to delete it.
func (s *slot) flushRecord() Record {
	if s.stored.rec == nil {
		s.stored = nil
		return nil
	}
	s.stored.isChanged = false
	return s.stored.rec
}

// linkInstances gives instances their records.
func (l *loader) linkInstances() {
	c := l.core
	slices.SortFunc(l.instances, func(a, b *record.Instance) int {
		return cmp.Or(cmp.Compare(a.Job, b.Job), cmp.Compare(a.Number, b.Number))
	})
	for _, rec := range l.instances {
		j := c.jobByKey[rec.Job]
		if j == nil { // it is quarantined
			continue
		}
		j.slot(rec.Number).stored = &storedInstance{rec: rec}
		if len(rec.Places) > 0 {
			j.displaced = append(j.displaced, rec.Number)
		}
	}
}

// instanceRecords yields the records of a service's instances.
func (j *job) instanceRecords(yield func(*record.Instance) bool) {
	for _, s := range j.slots {
		if rec := s.record(); rec != nil && !yield(rec) {
			return
		}
	}
}

// hasInstanceOn reports whether an instance may yet get a task of a deploy that the job has left.
func (j *job) hasInstanceOn(d *deploy) bool {
	if j.classOf(d.class.version()) != d.class {
		return false
	}
	version := d.class.version()
	for rec := range j.instanceRecords {
		if stored := uint32(version); rec.Generation == stored || rec.Fallback == stored || rec.Volumes == stored {
			return true
		}
	}
	isOn := func(s *slot) bool { return s.onVersion(version) != nil }
	return d.rec.IsInPlace() && slices.ContainsFunc(j.slots, isOn) // it has the policies of earlier deploys' tasks
}

// newerVolumes returns an instance that stays on a later version than the job's, since that has opened its volumes.
// version is 0 if there is none.
func (j *job) newerVolumes() (number int, version reconcile.Version) {
	if j.latest() == j.target() {
		return 0, 0
	}
	target := j.target().class.version()
	for i, s := range j.slots {
		if t := s.servedBy(); t != nil && t.class.isStateful() && t.class.version() > target {
			return i, t.class.version()
		}
		if s.record().HasNewerVolumes(uint32(target)) {
			return i, reconcile.Version(s.record().Volumes)
		}
	}
	return 0, 0
}

func (j *job) hasNewerVolumes() bool {
	_, version := j.newerVolumes()
	return version != 0
}

// downgradeWarnings warns if a spec looks like no new version, but takes volumes back to the job's. j may be nil.
func (j *job) downgradeWarnings(u *admit.Unit) []string {
	if j == nil || !j.hasNewerVolumes() || !isInPlaceChange(j.target(), u) {
		return nil
	}
	number, version := j.newerVolumes()
	return []string{steps.DowngradeWarning(j.rec.Deploy, number, uint32(version))}
}
