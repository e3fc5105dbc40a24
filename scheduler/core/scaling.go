package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A spec that changes at most the number of instances starts no deploy, and clients rely on that. Its outcome is the
// job's record.Scaling instead, which only observes the instances: it starts, stops and rolls back nothing.

// instanceTally counts the instances of a service by their state on its current spec.
type instanceTally struct {
	ready    int
	failing  int // crash-looping
	blocked  int // per-agent, on a full or unreachable agent
	optional int // pending, above autoscale.min
	starting int // all others

	tolerated int   // update.failures
	example   *task // of the first instance that is neither ready nor optional; may be nil
}

func (j *job) tallyInstances() instanceTally {
	cl, n := j.target().class, int(j.rec.Instances)
	tally := instanceTally{tolerated: cl.spec.Update.Failures.AtMost(n)}
	for i := range n {
		instance := j.rec.InstanceAt(i)
		if gen, isSteady := j.steadyOn(instance); isSteady && gen == cl.gen {
			tally.ready++
		} else {
			tally.add(j.slot(instance), cl)
		}
	}
	return tally
}

func (c *instanceTally) add(s *slot, cl *class) {
	t, autoscale := s.onGen(cl.gen), cl.spec.Autoscale
	switch {
	case s.ready(cl.gen) != nil:
		c.ready++
		return
	case t == nil:
		c.starting++
	case t.isCrashLooping() && !t.rec.IsUnready():
		c.failing++
	case autoscale != nil && !t.launched() && int(t.rec.Instance) >= autoscale.MinInstances():
		c.optional++
		return
	case cl.spec.PerAgent && (!t.launched() || t.rec.State == taskUnreachable):
		c.blocked++
	default:
		c.starting++
	}
	if c.example == nil {
		c.example = t
	}
}

// isComplete reports whether there is no instance left to wait for.
func (c instanceTally) isComplete() bool {
	return c.starting == 0 && c.failing+c.blocked <= c.tolerated
}

// beginScaling makes a service report the outcome of a spec that needed no deploy. Repeating a spec restarts no
// deadline, and clears no failure.
func (js *jobs) beginScaling(j *job, hasChanged bool) {
	if j.kind() != api.KindService {
		return
	}
	next := &record.Scaling{State: deployInProgress, ProgressAt: js.now}
	if d := j.requested().rec; !d.State.Terminal() {
		next.Deploy = d.Number
	}
	last := j.rec.Scaling
	isRepeated := !hasChanged && next.Deploy == last.GetDeploy() && last.GetState() != deploySuperseded
	if isRepeated && (j.isScaling() || j.rec.Paused || j.tallyInstances().isComplete()) {
		return
	}
	js.editJob(j).Scaling = next
	js.touch(j)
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
	tally := j.tallyInstances()
	switch target := j.target().rec; {
	case j.rec.Removing:
		js.endScaling(j, deployFailed, "the job is removed")
	case j.rec.Paused, tally.isComplete():
		js.endScaling(j, deploySucceeded, "")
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
	if d == nil || d.rec.State == deploySucceeded || j.awaitsResume(number) {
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

func describeDeployEnd(d *record.Deploy) string {
	return fmt.Sprintf("deploy %d %s: %s", d.Number, describeOutcome(d.State), d.Reason)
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
	if due := js.awaitsProgressSince(j, j.rec.Scaling.ProgressAt) + deadline.Millis(); due > js.now {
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
	s.touchGroupsOf(j)
}
