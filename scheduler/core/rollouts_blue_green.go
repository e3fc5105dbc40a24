package core

import (
	"cmp"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The endpoints of a blue-green deploy switch only to a set that can serve.

func (cl *class) isBlueGreen() bool { return cl.spec.Update.Strategy == api.StrategyBlueGreen }

// classWithTraffic returns the class of the tasks that have served. Without such tasks, it is that of those that will
// serve once they are ready, or else the one that the instances remember. It is nil unless they have one version.
func (j *job) classWithTraffic() *class {
	getsTraffic := func(t *task) bool { return !t.isWithheld() && !t.stopping() }
	switch {
	case j.hasLiveTask(func(t *task) bool { return t.hasServed() && !t.stopping() }):
		return j.onlyClassOf((*task).hasServed)
	case j.hasLiveTask(getsTraffic):
		return j.onlyClassOf(getsTraffic)
	}
	return j.classOf(j.rememberedVersion())
}

// rememberedVersion returns the version that the instances have served last. It is None unless that is one version,
// and either the stable one, or one that a deploy or rollback has left with the traffic.
func (j *job) rememberedVersion() (version reconcile.Version) {
	for rec := range j.instanceRecords {
		served := reconcile.Version(rec.Served)
		if served != reconcile.None && version != reconcile.None && served != version {
			return reconcile.None
		}
		version = cmp.Or(version, served)
	}
	hasHeldTraffic := j.rec.Deploy != j.rec.Stable || j.hasFailedRollback() || j.hasWithheldSet()
	isReplaced := version <= j.settled().Through || !hasHeldTraffic
	if version != j.stableVersion() && isReplaced {
		return reconcile.None
	}
	return version
}

// onlyClassOf returns the class of the tasks that match and are not stopping. It is nil unless they have one version.
func (j *job) onlyClassOf(matches func(*task) bool) *class {
	version := reconcile.None
	for _, s := range j.slots {
		for _, t := range s.live {
			if t.stopping() || !matches(t) {
				continue
			}
			if version != reconcile.None && version != t.class.version() {
				return nil
			}
			version = t.class.version()
		}
	}
	return j.classOf(version)
}

// countReady counts how many of the first n instances have a ready task of a version.
func (j *job) countReady(version reconcile.Version, n int) (ready int) {
	for i := range n {
		if j.slot(j.rec.InstanceAt(i)).ready(version) != nil {
			ready++
		}
	}
	return ready
}

// describeSwitch adds what a blue-green deploy waits for until its load balancer and its ServerSet, if any, have the new
// set. The old set runs until then.
func (ro *rollouts) describeSwitch(r *jobRollout, d *description) {
	j, next := r.job, r.deploy.class
	hasBalancer, isAnnounced := next.spec.Balancer != nil, ro.isAnnounced(next.spec)
	isUnregistered := func(t *task) bool {
		return t.class.version() == next.version() && t.rec.Ready && !t.stopping() && t.upstream != upstreamAdded
	}
	isOfOldSet := func(t *task) bool { return t.class.version() == r.fallback().class.version() && !t.stopping() }
	d.Conditions.LacksOldSet = r.isBlueGreen() && !j.hasLiveTask(isOfOldSet)
	switch {
	case !r.isBlueGreen(), !hasBalancer && !isAnnounced:
	case j.rec.Switching == 0:
		d.Conditions.NeedsSwitch = true
	case isAnnounced && !r.rec.Announced:
		d.Blocker, d.wait = rollout.ServerSet, &record.Wait{Kind: waitServerSet}
		if r.isRollback() && !r.triesOtherServerSet() {
			d.Blocker = rollout.Dependency
		}
	case hasBalancer && j.hasLiveTask(isUnregistered):
		d.Blocker = rollout.Dependency
	}
}

// endSwitch leaves the load balancer and the ServerSet with the set that has the endpoints.
func (s *state) endSwitch(j *job) {
	if j.rec.Switching != 0 {
		s.editJob(j).Switching = 0
		s.releaseUnannounced(j)
	}
}

// stopOldSet ends the rollout of a blue-green deploy that has succeeded, and with it the old set.
func (ro *rollouts) stopOldSet(r *jobRollout) {
	ro.endRollout(r, r.takeoverReason())
	ro.emitDeploy(r.job, r.deploy, "deploy.old_set_stopped", "")
	ro.retention.pruneDeploys(r.job)
	ro.touch(r.job)
}

func (r *jobRollout) takeoverReason() string {
	return fmt.Sprintf("the tasks of deploy %d have replaced it", r.deploy.rec.Number)
}
