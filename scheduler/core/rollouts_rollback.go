package core

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// beginRollback starts rolling a deploy's instances back to the previous deploy. When they are back, the deploy ends
// with outcome.
func (ro *rollouts) beginRollback(r *jobRollout, outcome record.DeployState, cause string) {
	j, d := r.job, r.deploy
	if r.rec.IsBefore() && j.target() == r.fallback() && !j.runsOtherVersions() {
		ro.endDeploy(j, d, outcome, cause+"; no instance was touched")
		return
	}
	ro.cancelBefore(r, cause)
	ro.endSwitch(j)
	ro.supersedeScaling(j, r.fallback())
	hasSwitched := r.rec.Phase == phaseKeeping
	rollout.Return(ro.editRollout(r), outcome, cause, ro.now)
	ro.adoptFallback(r)
	ro.offers.countDeploying(j)
	if hasSwitched {
		ro.returnFromKeeping(r)
	} else {
		ro.returnBeforeSwitch(r)
	}
	ro.setDeployState(j, d, deployRollingBack, cause)
	ro.releaseUnannounced(j)
	if j.rec.Paused {
		ro.endPausedRollback(r)
	} else if r.hasReplacedNothing() {
		ro.endDeploy(j, d, outcome, cause+"; no task was replaced")
	}
	ro.touch(j)
}

// adoptFallback makes the deploy that a rollout returns to the job's current and stable one. If the job leaves another
// stable version, instances have to remember again that they have served that.
func (ro *rollouts) adoptFallback(r *jobRollout) {
	rec := ro.editJob(r.job)
	if left := r.job.stableVersion(); left != r.fallback().class.version() {
		rec.SettledThrough = min(rec.SettledThrough, uint32(left)-1)
	}
	rec.Deploy, rec.Stable = r.rec.Back, r.rec.Back
}

// restoreInstanceCount restores the number of instances if the deploy, or the autoscaling that it began, changed it.
func (ro *rollouts) restoreInstanceCount(r *jobRollout) {
	wasOverridden := r.rec.ScaleBefore.GetTimedScale() != nil && !r.rec.IsBefore()
	if r.rec.InstancesChanged || wasOverridden || r.job.rec.Autoscaling != nil {
		ro.restoreScale(r.job, r.rec.InstancesBefore, r.rec.ScaleBefore, "perigee")
	}
}

// rollbackPhase returns instances to the previous deploy, highest first, in batches as large as the deploy's largest.
func (ro *rollouts) rollbackPhase(r *jobRollout, n int) phase {
	p := phase{instances: n, next: r.fallback().class, first: n, rest: reconcile.Later, isRollback: true,
		batch: r.policy.RollbackBatch(r.rec, n), toleratesFailures: true}
	for unfinished := 0; p.first > 0 && unfinished < p.batch; {
		p.first--
		instance := r.job.rec.InstanceAt(p.first)
		s := r.job.slot(instance)
		isPassedOver := r.isOutOfRetries(instance) || ro.services.isStranded(s)
		if !r.isBack(instance) && !isPassedOver && !ro.services.isLeftBehind(r, s) {
			unfinished++
		}
	}
	return p
}

// isStranded reports whether an ordinary instance can do nothing until its agent returns. It holds up no other.
func (sv *services) isStranded(s *slot) bool {
	isReachable := func(t *task) bool { return !sv.isAway(t) }
	return s.agent == "" && len(s.live) > 0 && !slices.ContainsFunc(s.live, isReachable)
}

// isUntouchedAndDown reports whether an instance has never left the earlier version, and is broken or away. A rollback
// cannot repair that.
func (sv *services) isUntouchedAndDown(r *jobRollout, s *slot) bool {
	state := s.state()
	if state.Served != r.fallback().class.version() || state.Exit == instance.MadeWay || r.job.hasWithheldSet() {
		return false
	}
	return sv.isBrokenOrAway(s)
}

// isBack reports whether a return has nothing more to do for an instance.
func (r *jobRollout) isBack(instance uint32) bool {
	return r.job.isReadyOn(instance, r.fallback().class.version()) || r.isUntouchedAndUnready(r.job.slot(instance))
}

func (r *jobRollout) countBack() (n int) {
	for position := range int(r.job.rec.Instances) {
		if r.isBack(r.job.rec.InstanceAt(position)) {
			n++
		}
	}
	return n
}

// wasDown reports whether an instance uses none of a rollback's budget.
func (r *jobRollout) wasDown(s *slot) bool {
	return s.serving() == nil && slices.ContainsFunc(s.live, r.wasUnreadyBefore)
}

// wasUnreadyBefore reports whether the instance of a task has not served since before a rollback.
func (r *jobRollout) wasUnreadyBefore(t *task) bool {
	began := r.deploy.rec.CreatedAt
	if r.job.isRollingBack() {
		began = r.rec.StepAt
	}
	if state := r.job.slot(t.rec.Instance).state(); r.inheritsOutage(state) {
		began = min(began, state.LeftAt)
	}
	return t.rec.UnreadySince() < began
}

// inheritsOutage reports whether a rollback counts an instance that an earlier update has taken down as its own. Until
// its version has shown that it works, it must not risk a quorum, and failed deploys must not add up by themselves.
func (r *jobRollout) inheritsOutage(state instance.State) bool {
	predatesDeploy := r.job.isRollingBack() && state.LeftAt < r.deploy.rec.CreatedAt
	isRisky := r.goal().isStateful() || predatesDeploy
	return state.Exit == instance.MadeWay && isRisky && !r.job.hasMovedBackTo(r.goal())
}

// hasMovedBackTo reports whether a task of a class is ready, other than one that later specs have not touched.
func (j *job) hasMovedBackTo(cl *class) bool {
	var since int64
	isLaterSpec := func(d *deploy) bool { return d.class.version() > cl.version() && !d.runsLike(cl.deploy) }
	if i := slices.IndexFunc(j.deploys, isLaterSpec); i >= 0 {
		since = j.deploys[i].rec.CreatedAt
	}
	return slices.ContainsFunc(j.slots, func(s *slot) bool {
		t := s.ready(cl.version())
		return t != nil && t.rec.CreatedAt >= since
	})
}

// countRepetitions returns rollout.Service.Repetitions.
func (r *jobRollout) countRepetitions() (n int) {
	d := r.job.deploy(r.deploy.rec.From)
	for d != nil && d.isStoppedRollback() && d.runsLike(r.deploy) {
		n++
		d = r.job.deploy(d.rec.From)
	}
	return n
}

// rollbackBudget returns how many instances a rollback may take down in a step.
func (r *jobRollout) rollbackBudget(step steps.Step) int {
	n, batch := int(r.job.rec.Instances), step.Target()-step.Before()
	switch {
	case r.awaitsSwitchBack():
		return r.job.unavailableLimit(r.oldSetSize())
	case r.job.isRollingBack():
		batch = r.policy.RollbackBatch(r.rec, n)
	case r.isBlueGreen():
		return r.job.unavailableLimit(n)
	}
	_, budget := r.policy.MoveLimits(n, max(batch, 1), 0)
	return max(budget, r.inheritedLimit(n))
}

// endReturn ends a deploy whose instances are back on the earlier one.
func (ro *rollouts) endReturn(r *jobRollout) {
	j, prev := r.job, r.fallback()
	notes := []string{r.rec.Cause, fmt.Sprintf("the instances are back on deploy %d", r.rec.Back)}
	var warnings []string
	if behind := ro.leaveBehind(r); behind != "" {
		notes[1] += ", with exceptions: " + behind
		warnings = []string{"not all instances are back: " + behind}
	}
	if tolerated := r.describeTolerated(); tolerated != "" {
		notes = append(notes, tolerated)
	}
	if t := ro.findUnconfirmed(j, prev.class.version()); t != nil {
		notes = append(notes, ro.waitFor(t).Describe())
	}
	dataWarnings := ro.dataWarnings(r.deploy, prev)
	ro.recordRollbackWarnings(r.deploy, slices.Concat(dataWarnings, warnings))
	ro.settleThrough(j, r.deploy.class.version())
	ro.endDeploy(j, r.deploy, r.rec.Outcome, strings.Join(slices.Concat(notes, dataWarnings), "; "))
}

// leaveBehind describes the instances that a rollback ends without; "" if there are none. Those on agents that are away
// get its version when they return.
func (ro *rollouts) leaveBehind(r *jobRollout) string {
	var behind []uint32
	for _, number := range slices.Backward(r.rec.Excused) {
		if ro.services.isLeftBehind(r, r.job.slot(number)) {
			behind = append(behind, number)
		}
	}
	if len(behind) == 0 {
		return ""
	}
	text := ro.describeBlocked(r.job, behind)
	for _, number := range behind {
		ro.stopOutdatedAway(r.job, number)
	}
	return text
}

// isUntouchedAndUnready reports whether an instance has only its task from before the deploy, whose readiness check
// fails. A rollback cannot repair that, so it does not wait for it.
func (r *jobRollout) isUntouchedAndUnready(s *slot) bool {
	t := s.onVersion(r.fallback().class.version())
	return t != nil && s.countActive() == 1 && t.rec.CreatedAt <= r.deploy.rec.CreatedAt &&
		(t.rec.IsUnready() || t.rec.GetReadyCheck() != "") && !s.isLeftover(t)
}

// findRollbackOutage returns which other system keeps the tasks of a rollback from serving, or nil. Their version has
// worked before, so the rollback waits for that system.
func (ro *rollouts) findRollbackOutage(j *job) *record.Wait {
	if !j.rollout.isRollback() {
		return nil
	}
	if j.rollout.awaitsServerSetBack() {
		return &record.Wait{Kind: waitServerSet}
	}
	if j.upstreams != nil && j.target().class.spec.Balancer != nil && j.rollout.outlastsBalancer() {
		if problem := j.upstreams.rec.Problem(ro.now); problem != "" {
			return &record.Wait{Kind: waitBalancerProblem, Detail: problem}
		}
	}
	for number, s := range j.slots {
		if _, isSteady := j.steadyOn(uint32(number)); isSteady {
			continue
		}
		t := s.onVersion(j.target().class.version())
		if t != nil && t.rec.Proven && ro.awaitsServerSet(t) && !j.rollout.triesOtherServerSet() {
			return &record.Wait{Kind: waitAnnouncement, Instance: uint32(number)}
		}
		if t != nil && t.rec.AwaitsCredentials() {
			return &record.Wait{Kind: waitCredentials, Instance: uint32(number), Detail: t.rec.Message}
		}
	}
	return nil
}

// outlastsBalancer reports whether a rollout, which may be nil, waits for as long as the load balancer refuses its
// tasks. One that returns to other settings does not: another service may have taken its path.
func (r *jobRollout) outlastsBalancer() bool {
	return r.isRollback() && !r.triesOtherBalancerSettings()
}

// triesOtherBalancerSettings reports whether a rollout changes the settings of its load balancer.
func (r *jobRollout) triesOtherBalancerSettings() bool {
	hasWayBack := r.rec.Phase != phaseRollingBack && r.fallback() != nil
	return hasWayBack && !reflect.DeepEqual(r.deploy.class.spec.Balancer, r.fallback().class.spec.Balancer)
}
