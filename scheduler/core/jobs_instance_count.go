package core

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Specs and permanent scales set the base number of a service's instances. A temporary scale overrides it, and keeps it
// in its record.Timed meanwhile.

func (j *job) keepsTimedScale(instances uint32) bool {
	return j.rec.KeepsTimedScale(j.target().class.spec, int(instances))
}

// keepsTimedScaleIn reports whether a temporary scale outlasts the number that a rollout is about to apply. One that
// was requested during update.before is newer than the spec.
func (j *job) keepsTimedScaleIn(rec *record.Rollout) bool {
	return j.hasTimedScaleSince(rec.ScaleBefore) || j.keepsTimedScale(*rec.InstancesAfter)
}

func (j *job) hasTimedScaleSince(before *record.ScaleSnapshot) bool {
	return j.hasTimed(timedScale) && j.rec.TimedScales != before.GetTimedScales()
}

func (op PutJob) precedesTimedScale(j *job) bool {
	return op.scaleSeen != nil && j.hasTimedScaleSince(op.scaleSeen)
}

// timedScaleWarnings says what a spec that is about to be applied means for a temporary scale.
func (s *state) timedScaleWarnings(admitted *admit.Job, basedOn *uint64) []string {
	j := s.jobByKey[admitted.Key()]
	if j == nil {
		return nil
	}
	if j.hasTimed(timedScale) && s.checkIntent(j.rec.Key, basedOn).KeepsTemporaryScale {
		return []string{j.rec.Key + " was scaled temporarily in the meantime, and keeps that number until it expires"}
	}
	return steps.TimedScaleWarnings(j.rec, j.target().class.spec, admitted.Root().Spec)
}

func (j *job) snapshotScale() *record.ScaleSnapshot {
	return &record.ScaleSnapshot{
		TimedScale: proto.CloneOf(j.rec.TimedScale()), DeclaredInstances: j.rec.DeclaredInstances,
		PermanentScales: j.rec.PermanentScales, TimedScales: j.rec.TimedScales,
	}
}

// applyInstances scales a job to the number of instances in its new spec, if that has one.
func (ds *deploys) applyInstances(j *job, rec *record.Rollout, actor string) {
	before := j.snapshotScale()
	rec.InstancesBefore = j.rec.Instances
	if n := rec.InstancesAfter; n != nil {
		if j.keepsTimedScaleIn(rec) {
			ds.editJob(j).TimedScale().Instances = *n
		} else {
			ds.setInstances(j, *n, actor)
			ds.dropTimed(j, timedScale)
		}
	}
	ds.editJob(j).DeclaredInstances = rec.InstancesAfter
	rec.InstancesChanged = rec.InstancesBefore != j.rec.Instances
	rec.ScaleBefore, rec.InstancesAfter = before, nil
}

// putInstances applies the number of instances of a spec that needs no deploy.
func (ds *deploys) putInstances(j *job, n uint32, op PutJob, actor string) Result {
	if r := j.beforeRollout(); r != nil {
		return ds.putInstancesAfter(r, n)
	}
	result := unchanged(j)
	switch {
	case !j.keepsTimedScale(n) && !op.precedesTimedScale(j):
		result = ds.jobs.setScale(j, ScaleJob{Instances: int(n)}, actor)
	case j.rec.TimedScale().Instances != n:
		ds.editJob(j).TimedScale().Instances = n
		result = ds.bumpRevision(j)
	}
	if result.Changed {
		ds.editJob(j).DeclaredInstances = &n
		j.rec.PermanentScales++
	}
	return result
}

// putInstancesAfter changes the number of instances that a service gets after update.before.
func (ds *deploys) putInstancesAfter(r *jobRollout, n uint32) Result {
	planned := uint32(r.instancesAfter())
	if r.rec.InstancesAfter != nil {
		planned = *r.rec.InstancesAfter
	}
	if n == planned {
		return unchanged(r.job)
	}
	rec := ds.editRollout(r)
	rec.InstancesAfter, rec.ScaleBefore = &n, r.job.snapshotScale()
	return ds.bumpRevision(r.job)
}

// keptCountWarnings returns a warning if a rollback leaves a spec that has changed the number of instances. The
// rollback keeps that number, since only the user knows which one today's load needs.
func (j *job) keptCountWarnings(to *deploy) []string {
	earlier, current := to.class.spec.Instances, j.target().class.spec.Instances
	if earlier == nil || current == nil || *earlier == *current || *earlier == int(j.rec.Instances) {
		return nil
	}
	return []string{fmt.Sprintf("the job keeps its %s: to return to the %d of the earlier spec too, run "+
		"`perigee scale %s %[2]d`", english.Count(int(j.rec.Instances), "instance"), *earlier, j.rec.Key)}
}

// restoreScale undoes a deploy's change of the number of instances, but no scale that a user has requested since.
// instances is the number before the deploy. before may be nil, as for a job that the deploy has created.
func (s *state) restoreScale(j *job, instances uint32, before *record.ScaleSnapshot, actor string) {
	if before != nil {
		s.editJob(j).DeclaredInstances = before.DeclaredInstances
	}
	staysAutoscaled := j.autoscale() != nil && j.rec.Autoscaling != nil
	wasScaledSince := j.rec.PermanentScales != before.GetPermanentScales()
	if j.isPerAgent() || staysAutoscaled || wasScaledSince {
		return
	}
	base, earlier := instances, before.GetTimedScale()
	if earlier != nil {
		base = earlier.Instances
	}
	wasEndedByDeploy := earlier.GetUntil() > s.now && j.rec.TimedScales == before.GetTimedScales()
	switch {
	case j.hasTimed(timedScale):
		s.editJob(j).TimedScale().Instances = base
	case wasEndedByDeploy:
		s.restoreInstances(j, instances, actor)
		s.setTimed(j, proto.CloneOf(earlier))
	default:
		s.restoreInstances(j, base, actor)
	}
}
