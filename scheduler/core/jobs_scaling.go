package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/group"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A spec that changes at most the number of instances starts no deploy, and clients rely on that. Its outcome is the
// job's record.Scaling instead, which only observes the instances: it starts, stops and rolls back nothing.

// beginScaling makes a service report the outcome of a spec that needed no deploy. Repeating a spec restarts no
// deadline, and clears no failure.
func (js *jobs) beginScaling(j *job, hasChanged, resumes bool) {
	if j.kind() != api.KindService {
		return
	}
	next := &record.Scaling{State: deployInProgress, ProgressAt: js.now, Resumed: resumes}
	if d := j.requested().rec; !d.State.Terminal() {
		next.Deploy = d.Number
	}
	last := j.rec.Scaling
	isRepeated := !hasChanged && next.Deploy == last.GetDeploy() && last.GetState() != deploySuperseded
	if isRepeated && js.hasCurrentScaling(j) {
		return
	}
	js.editJob(j).Scaling = next
	js.touch(j)
}

// hasCurrentScaling reports whether a new scaling would say nothing new.
func (js *jobs) hasCurrentScaling(j *job) bool {
	if j.isScaling() || j.rec.Paused {
		return true
	}
	tally := js.tallyInstances(j, false)
	return tally.isComplete() && js.describeDamaged(j, tally.damaged) == j.rec.Scaling.GetReason()
}

// isScaling reports whether the job has a scaling that has yet to succeed. A failed one still can.
func (j *job) isScaling() bool {
	state := j.rec.Scaling.GetState()
	return state == deployInProgress || state == deployFailed
}

// supersedeScaling ends a scaling for good, because the job moves to the spec of another deploy. One that depends on a
// deploy ends with that.
func (s *state) supersedeScaling(j *job, next *deploy) {
	if j.isScaling() && j.rec.Scaling.Deploy == 0 && next.rec.Digest != j.target().rec.Digest {
		s.endScaling(j, deploySuperseded, fmt.Sprintf("deploy %d has replaced its spec", next.rec.Number))
	}
}

// evaluateScaling decides the outcome of a job's scaling, if it can.
func (js *jobs) evaluateScaling(j *job) {
	if !j.isScaling() || !js.checkScalingDeploy(j) {
		return
	}
	tally := js.tallyInstances(j, j.rec.Scaling.Resumed)
	switch target := j.target().rec; {
	case j.rec.Removing:
		js.endScaling(j, deployFailed, "the job is removed")
	case j.rec.Paused:
		js.endScaling(j, deploySucceeded, "")
	case tally.isComplete():
		js.endScaling(j, deploySucceeded, js.describeDamaged(j, tally.damaged))
	case j.rec.Scaling.State == deployFailed, j.inProgress() != nil:
		return // it keeps its reason, and a later deploy has its own deadline
	case target.State == deployFailed:
		js.endScaling(j, deployFailed, describeDeployEnd(target))
	case tally.failing > tally.tolerated:
		js.endScaling(j, deployFailed, fmt.Sprintf("%d of %d instances keep failing", tally.failing, j.rec.Instances))
	default:
		js.checkScalingDeadline(j, tally)
	}
}

// checkScalingDeploy reports whether the deploy that a scaling depends on, if any, has succeeded or cannot proceed.
func (js *jobs) checkScalingDeploy(j *job) bool {
	number := j.rec.Scaling.Deploy
	if number == 0 {
		return true
	}
	d := j.deploy(number) // nil once later ones have succeeded
	if d == nil || d.rec.State == deploySucceeded || j.awaitsResume(number) || j.isUndoneRestart(d.rec) {
		js.editJob(j).Scaling.Deploy = 0
		return true
	}
	if d.rec.State == deploySuperseded {
		js.endScaling(j, deploySuperseded, describeDeployEnd(d.rec))
	} else if d.rec.State.Terminal() {
		js.endScaling(j, deployFailed, describeDeployEnd(d.rec))
	}
	return false
}

// isUndoneRestart reports whether a bounce or a secret's deploy has been undone, and has left the job with its spec.
func (j *job) isUndoneRestart(d *record.Deploy) bool {
	isUndone := d.State == deployCancelled || d.State == deployRolledBack
	return isUndone && d.IsRestart() && d.Digest == j.requested().rec.Digest
}

func describeDeployEnd(d *record.Deploy) string {
	return fmt.Sprintf("deploy %d %s: %s", d.Number, group.DescribeOutcome(d.State), d.Reason)
}

// checkScalingDeadline fails a scaling if no further instance has become ready for update.deadline.
func (js *jobs) checkScalingDeadline(j *job, tally instanceTally) {
	clockWentBack := j.rec.Scaling.ProgressAt > js.now
	if clockWentBack || tally.ready > int(j.rec.Scaling.MaxReady) {
		rec := js.editJob(j).Scaling
		rec.MaxReady, rec.ProgressAt = uint32(tally.ready), js.now
	}
	if !js.mesos.subscribed {
		return // checked again on subscription
	}
	deadline := j.target().class.spec.Update.Deadline
	isHalfOver := js.now >= js.startOf(j.scalingDeadline())+deadline.Millis()/2
	if isHalfOver && (js.rollouts.awaitsEndOfOutage(j) || tally.awaitsOnlyMachines()) {
		js.editJob(j).Scaling.ProgressAt = js.now
	}
	if due := js.startOf(j.scalingDeadline()) + deadline.Millis(); due > js.now {
		if w := js.nextStopwatch(j.scalingDeadline()); w != nil {
			js.editJob(j).Scaling.Stopwatch = w
		}
		js.touchAt(j, due)
		return
	}
	reason := fmt.Sprintf("no instance became ready within %s: %d of %d are", deadline, tally.ready, j.rec.Instances)
	if t := tally.example; t != nil {
		detail := t.rec.CheckFailure()
		if t.Queued() {
			detail = js.offers.explainTask(t)
		}
		reason += fmt.Sprintf("; instance %d is %s", t.rec.Instance, steps.DescribeTask(j.rec, t.rec, detail))
	}
	js.endScaling(j, deployFailed, validText(reason))
}

func (s *state) endScaling(j *job, state record.DeployState, reason string) {
	if j.rec.Scaling.State == state {
		return
	}
	rec := s.editJob(j).Scaling
	rec.State, rec.Reason = state, reason
	s.touchGroupsOf(j.rec.Key)
}
