package core

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A deploy succeeds only if its version has shown that it works, and names the instances that it has excused.

// works reports whether an instance is ready on the version that it moves to, and no sidecar has failed it.
func (r *jobRollout) works(number uint32) bool {
	_, hasFailed := r.rec.SidecarFailures[number]
	return r.job.isReadyOn(number, r.goal().version()) && !hasFailed
}

// wasScaledByUser reports whether a user has scaled the service since it began to leave a version that has worked.
func (r *jobRollout) wasScaledByUser() bool {
	j, before := r.job.rec, r.rec.ScaleBefore
	isNewVersion := r.fallback() != nil && !r.fallback().runsLike(r.deploy) && !r.deploy.rec.IsInPlace()
	if before == nil || !isNewVersion {
		return false
	}
	return j.PermanentScales != before.PermanentScales || j.TimedScales != before.TimedScales
}

// succeed ends a deploy whose last step is complete. A blue-green deploy may keep its old set for a while.
func (ro *rollouts) succeed(r *jobRollout) {
	j, d := r.job, r.deploy
	notes := []string{r.describeTolerated(), ro.coverageNote(r), r.lostAgentsNote(), r.barredHostsNote(),
		ro.capacityNote(r, int(j.rec.Instances)), ro.damageNote(r)}
	if r.isRollback() {
		notes = append(notes, ro.leaveBehind(r))
	}
	reason := strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), "; ")
	ro.makeStable(r)
	if r.rec.Phase != phaseKeeping {
		ro.endDeploy(j, d, deploySucceeded, reason)
		return
	}
	ro.emitDeploy(j, d, "deploy.switched",
		fmt.Sprintf("the endpoints point to deploy %d; deploy %d keeps running for %s",
			d.rec.Number, r.rec.Back, *r.policy.Keep))
	ro.setDeployState(j, d, deploySucceeded, reason)
	ro.touch(j)
}

// makeStable commits all instances to a deploy. A blue-green deploy switches the endpoints in this entry.
func (ro *rollouts) makeStable(r *jobRollout) {
	j, d := r.job, r.deploy
	ro.editJob(j).Stable = d.rec.Number
	if r.isBlueGreen() {
		j.rec.Withheld, j.rec.ServingOnly = 0, d.rec.Number
		ro.endSwitch(j)
	}
	settled := d.class.version()
	if d.rec.Kind == record.DeployKind_DEPLOY_KIND_ROLLBACK { // one that is repeated has an earlier version
		settled = reconcile.Version(d.rec.Number)
	}
	ro.settleThrough(j, settled)
}

// describeTolerated names the instances that a successful deploy has given up on; "" if there are none.
func (r *jobRollout) describeTolerated() string {
	var notes []string
	tolerated := 0
	for position := range int(r.job.rec.Instances) {
		number := r.job.rec.InstanceAt(position)
		isNamedElsewhere := r.rec.Skipped[number] && !r.job.isRollingBack()
		if !r.isOutOfRetries(number) || isNamedElsewhere || r.works(number) {
			continue
		}
		if tolerated++; tolerated <= maxNamedInstances {
			notes = append(notes, r.toleranceNote(number))
		}
	}
	if tolerated > maxNamedInstances {
		notes = append(notes, fmt.Sprintf("%d instances keep failing in all", tolerated))
	}
	return strings.Join(notes, "; ")
}

// toleranceNote describes an instance that a successful deploy has given up on.
func (r *jobRollout) toleranceNote(number uint32) string {
	if r.rec.Skipped[number] {
		return fmt.Sprintf("instance %d is not ready, which is tolerated", number)
	}
	note := fmt.Sprintf("instance %d keeps failing, which is tolerated: %s", number, lastFailure(r, number))
	if old := r.job.slot(number).onOtherVersion(r.goal().version()); old != nil && !r.isBlueGreen() {
		note += fmt.Sprintf("; it still runs deploy %d", old.rec.Deploy)
	}
	return note
}

// capacityNote describes the instances that a deploy has not waited for, for lack of capacity; "" if there are none.
func (ro *rollouts) capacityNote(r *jobRollout, n int) string {
	missing := 0
	for i := range n {
		if ro.isBeyondCapacity(r, r.job.rec.InstanceAt(i)) {
			missing++
		}
	}
	if missing == 0 {
		return ""
	}
	return fmt.Sprintf("there is no capacity for %d of the %d instances that autoscaling wants", missing, n)
}
