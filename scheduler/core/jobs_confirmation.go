package core

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The success of every change, with or without a deploy, rests only on confirmed tasks, and leaves no surplus task that
// may serve.

// isVouchedFor reports whether a task is confirmed by a master that the leader can hear.
func (s *state) isVouchedFor(t *task) bool { return s.mesos.subscribed && s.isConfirmed(t) }

// findDoubt returns a task that keeps a change from succeeding although its instances are ready, or nil. That is a
// surplus task, or an unconfirmed one that is ready on the demanded version.
func (s *state) findDoubt(j *job, d demand) *task {
	t := s.findUnconfirmed(j, d.version)
	if t == nil {
		t = s.findSurplus(j, d)
	}
	if t != nil && !s.isVouchedFor(t) {
		s.touchAt(j, s.now+pollInterval) // nothing touches the job when an agent reconnects
	}
	return t
}

func (s *state) findUnconfirmed(j *job, version reconcile.Version) *task {
	if s.mesos.subscribed && len(s.absent) == 0 && s.cluster.Outage == nil {
		return nil
	}
	for position := range int(j.rec.Instances) {
		if t := j.readyTask(j.rec.InstanceAt(position), version); t != nil && !s.isVouchedFor(t) {
			return t
		}
	}
	return nil
}

// findSurplus returns a task of a removed instance that may serve, or nil. No change decides which instances a
// per-agent service has.
func (s *state) findSurplus(j *job, d demand) *task {
	if j.isPerAgent() {
		return nil
	}
	// The old set of a blue-green deploy leaves the endpoints with its success.
	awaitsSwitch := j.rec.Withheld != 0
	mayServe := func(t *task) bool {
		if j.outlastsInstance(t) { // it stops with the end of the deploy
			return false
		}
		if s.isVouchedFor(t) {
			return s.serves(t) && !awaitsSwitch
		}
		return !d.excusesUnconfirmed(t) && !t.isWithheld()
	}
	for _, slot := range j.slots[min(int(j.rec.Instances), len(j.slots)):] {
		if i := slices.IndexFunc(slot.live, mayServe); i >= 0 {
			return slot.live[i]
		}
	}
	return nil
}

// excusesUnconfirmed reports whether a change does not wait for a surplus task that Mesos does not vouch for. A deploy
// would be undone for it, so it also excuses one that another change has stopped, or that is never given up.
func (d demand) excusesUnconfirmed(t *task) bool {
	isUnreachable := t.rec.State == taskUnreachable
	if isUnreachable && t.rec.StateAt < d.since {
		return true
	}
	wasAlreadyStopped := t.stopping() && t.rec.StopAt < d.since
	isNeverGivenUp := isUnreachable && t.class.replaceAfter < 0
	return d.isDeploy && (wasAlreadyStopped || isNeverGivenUp)
}

// findStoppingSurplus returns a confirmed task of a removed instance that has yet to end, or nil. A scale waits for
// that, since scripts scale to 0 before they touch what the tasks use.
func (s *state) findStoppingSurplus(j *job) *task {
	isEnding := func(t *task) bool { return t.stopping() && s.isVouchedFor(t) }
	for _, slot := range j.slots[min(int(j.rec.Instances), len(j.slots)):] {
		if i := slices.IndexFunc(slot.live, isEnding); i >= 0 {
			return slot.live[i]
		}
	}
	return nil
}

// readyTask returns the ready task of a version of an instance, or nil. For None, it is the one that gets the traffic.
func (j *job) readyTask(number uint32, version reconcile.Version) *task {
	if version != reconcile.None {
		return j.slot(number).ready(version)
	}
	return j.slot(number).find(func(t *task) bool { return t.rec.Ready && !t.stopping() && !t.isWithheld() })
}

// isReadyFor reports whether an instance has a readyTask.
func (j *job) isReadyFor(number uint32, version reconcile.Version) bool {
	if version != reconcile.None {
		return j.isReadyOn(number, version)
	}
	_, isSteady := j.steadyOn(number)
	return isSteady && !j.hasWithheldSet() || j.readyTask(number, version) != nil
}

// waitFor returns what a change waits for, given a task from findDoubt.
func (s *state) waitFor(t *task) *record.Wait {
	w := &record.Wait{Kind: waitSurplusServing, Instance: t.rec.Instance}
	switch {
	case !s.mesos.subscribed:
		return &record.Wait{Kind: waitNoMaster}
	case t.job.rec.HasInstance(t.rec.Instance):
		w.Kind, w.Detail = waitUnconfirmed, t.rec.Host
	case t.stopping() && s.isVouchedFor(t):
		w.Kind = waitSurplusStopping
	case t.stopping():
		w.Kind, w.Detail = waitSurplusUnconfirmed, t.rec.Host
	}
	return w
}

// addDoubt makes a task from findDoubt the blocker of a change whose instances are ready.
func (s *state) addDoubt(t *task, w *rollout.Waits) {
	switch isVouchedFor := s.isVouchedFor(t); {
	case isVouchedFor && s.isInGrace(t):
		w.Blocker = rollout.Grace
	case isVouchedFor, t.rec.State == taskUnreachable:
		w.Blocker = rollout.Unconfirmed
	default:
		w.Blocker = rollout.Unjudged
	}
	if s.suffersOutage(t.job) {
		w.Fault = rollout.Outage
	}
}

// noteUnconfirmed says so in Job.wait if a scaling waits for the agent of a task.
func (s *state) noteUnconfirmed(j *job) {
	isWaiting := j.rec.Scaling.GetState() == deployInProgress || j.rec.Scale.GetState() == deployInProgress
	if !isWaiting || !s.mesos.subscribed || len(s.absent) == 0 {
		return
	}
	if t := s.findDoubt(j, demandOfScale(s.now)); t != nil && !s.isVouchedFor(t) {
		j.wait = cmp.Or(j.wait, s.waitFor(t))
	}
}

// describeDoubt says why a change has failed that had a wait from waitFor.
func describeDoubt(w *record.Wait, deadline api.Duration) string {
	return fmt.Sprintf("after %s, %s", deadline, w.Describe())
}

// demand returns what the last step of a deploy asks of its tasks.
func (r *jobRollout) demand() demand {
	d := demand{since: r.deploy.rec.CreatedAt, version: r.deploy.class.version(), isDeploy: true}
	if !r.rec.InstancesChanged { // any surplus is that of a scale
		d.since = math.MaxInt64
	}
	return d
}
