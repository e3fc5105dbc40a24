package core

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/core/steps"
)

// A deploy succeeds only if its version has shown that it works, and names the instances that it has excused.

// works reports whether an instance is ready on the deploy's version, and no sidecar has failed it.
func (r *rollout) works(number uint32) bool {
	return r.job.isReadyOn(number, r.deploy.class.version()) && r.rec.SidecarFailures[number] == ""
}

func (r *rollout) hasReadyInstance(step steps.Step) bool {
	for number := range r.instancesOf(step) {
		if r.works(number) {
			return true
		}
	}
	return false
}

// lacksProof reports whether a step has to show that a new version works, and has excused all of its instances.
func (r *rollout) lacksProof(step steps.Step) bool {
	isDecisive := step.IsCanary || step.Last()
	replacesTasks := step.Target() > 0 && !r.deploy.rec.IsInPlace()
	return isDecisive && replacesTasks && !r.hasReadyInstance(step)
}

func (ro *rollouts) describeLackOfProof(r *rollout, step steps.Step) string {
	first := slices.Collect(r.instancesOf(step))[0]
	cause := lastFailure(r, first)
	if !r.isOutOfRetries(first) || r.rec.Skipped[first] {
		cause = ro.describeBlocked(r.job, []uint32{first})
	}
	switch {
	case step.IsCanary:
		return step.Label() + ": no canary is ready: " + cause
	case r.isBlueGreen():
		return "no instance of the new set is ready: " + cause
	}
	return "no instance of the new version is ready: " + cause
}

// wasScaledByUser reports whether a user has scaled the service since it began to leave a version that has worked.
func (r *rollout) wasScaledByUser() bool {
	j, before := r.job.rec, r.rec.ScaleBefore
	isNewVersion := r.fallback() != nil && !r.fallback().runsLike(r.deploy) && !r.deploy.rec.IsInPlace()
	if before == nil || !isNewVersion {
		return false
	}
	return j.PermanentScales != before.PermanentScales || j.TimedScales != before.TimedScales
}

// succeed ends a deploy whose last step is complete. A blue-green deploy switches the
// endpoints in this entry, and keeps its old set for a while.
func (ro *rollouts) succeed(r *rollout, n int) {
	j, d := r.job, r.deploy
	reason := r.describeTolerated(n)
	for _, note := range []string{
		ro.coverageNote(r), r.lostAgentsNote(), r.barredHostsNote(), ro.capacityNote(r, n), ro.damageNote(r),
	} {
		if note != "" {
			reason = strings.TrimPrefix(reason+"; "+note, "; ")
		}
	}
	ro.editJob(j).Stable = d.rec.Number
	if r.isBlueGreen() {
		j.rec.Withheld, j.rec.ServingOnly = 0, d.rec.Number
		ro.endSwitch(j)
	}
	ro.settleThrough(j, d.class.version())
	if !r.isBlueGreen() || *r.policy.Keep == 0 {
		ro.endDeploy(j, d, deploySucceeded, reason)
		return
	}
	rec := ro.editRollout(r)
	rec.KeepUntil = ro.now + r.policy.Keep.Millis()
	ro.setPhase(r, phaseKeeping)
	ro.emitDeploy(j, d, "deploy.switched",
		fmt.Sprintf("the endpoints point to deploy %d; deploy %d keeps running for %s",
			d.rec.Number, r.rec.Back, *r.policy.Keep))
	ro.setDeployState(j, d, deploySucceeded, reason)
	ro.touch(j)
}

// describeTolerated names the instances among n that a successful deploy has given up on; "" if there are none.
func (r *rollout) describeTolerated(n int) string {
	var notes []string
	tolerated := 0
	for position := range n {
		number := r.job.rec.InstanceAt(position)
		if !r.isOutOfRetries(number) || r.rec.Skipped[number] || r.works(number) {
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
func (r *rollout) toleranceNote(number uint32) string {
	note := fmt.Sprintf("instance %d keeps failing, which is tolerated: %s", number, lastFailure(r, number))
	if old := r.job.slot(number).onOtherVersion(r.deploy.class.version()); old != nil && !r.isBlueGreen() {
		note += fmt.Sprintf("; it still runs deploy %d", old.rec.Deploy)
	}
	return note
}

// capacityNote describes the instances that a deploy has not waited for, for lack of capacity; "" if there are none.
func (ro *rollouts) capacityNote(r *rollout, n int) string {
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
