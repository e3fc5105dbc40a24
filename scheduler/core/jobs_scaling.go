package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/group"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A change that starts no deploy has its outcome in a record.Scaling, which only observes the instances: it starts,
// stops and rolls back nothing. A job has one for its last spec and one for its last scale, since both may be undecided
// and ask for different things: a spec does not wait for the instances of a temporary scale, nor a scale for a deploy.

// maxPastScalings is how many replaced scalings a job keeps, for clients that have yet to read their outcomes.
const maxPastScalings = 4

// beginScaling gives a spec that needed no deploy an outcome, and returns its number. from is the number of instances
// before the spec. Repeating a spec restarts no deadline, and clears no failure.
func (js *jobs) beginScaling(j *job, from uint32, hasChanged, resumes bool) uint64 {
	next, last := js.newScaling(j, from), j.rec.Scaling
	next.Resumed = resumes
	if d := j.requested().rec; !d.State.Terminal() {
		next.Deploy = d.Number
	}
	isRepeated := !hasChanged && next.Deploy == last.GetDeploy()
	if isRepeated && js.isCurrent(j, last, j.demandOfSpec(js.now, false)) {
		return last.Number
	}
	if last.GetState() == deployInProgress && from == j.rec.Instances { // its clients wait for the same instances
		next.Number, next.CreatedAt, next.From = last.Number, last.CreatedAt, last.From
	} else {
		js.retireScaling(j, last)
	}
	js.editJob(j).Scaling = next
	js.touch(j)
	return next.Number
}

// beginScale is like beginScaling for a request that has only a number of instances.
func (js *jobs) beginScale(j *job, from uint32) uint64 {
	last := j.rec.Scale
	isRepeated := from == j.rec.Instances && from == last.GetTo()
	if isRepeated && js.isCurrent(j, last, demandOfScale(js.now)) {
		return last.Number
	}
	if spec := j.rec.Scaling; from != j.rec.Instances && spec.IsOpen() && spec.Deploy == 0 {
		js.endScaling(j, spec, deploySuperseded, j.describeRescale())
	}
	next := js.newScaling(j, from)
	js.retireScaling(j, last)
	js.editJob(j).Scale = next
	js.touch(j)
	return next.Number
}

// newScaling numbers scalings from the job's revision on, so that a new job with the same name starts higher.
func (js *jobs) newScaling(j *job, from uint32) *record.Scaling {
	number := j.rec.Revision
	for earlier := range j.rec.Scalings {
		number = max(number, earlier.Number+1)
	}
	return &record.Scaling{
		Number: number, State: deployInProgress, CreatedAt: js.now, ProgressAt: js.now, From: from, To: j.rec.Instances,
	}
}

// isCurrent reports whether a new scaling with a demand would only repeat the last one, which may be nil.
func (js *jobs) isCurrent(j *job, last *record.Scaling, d demand) bool {
	if last.GetState() != deploySucceeded {
		return last.IsOpen()
	}
	tally := js.tallyInstances(j, d)
	return tally.isComplete() && js.describeDamaged(j, tally.damaged) == last.Reason
}

// retireScaling keeps the outcome of a scaling, which may be nil, that the caller is about to replace.
func (s *state) retireScaling(j *job, old *record.Scaling) {
	if old == nil {
		return
	}
	if old = s.editScaling(j, old); old.State == deployInProgress {
		s.endScaling(j, old, deploySuperseded, j.describeRescale())
	}
	rec := s.editJob(j)
	rec.PastScalings = append(rec.PastScalings, old)
	rec.PastScalings = rec.PastScalings[max(len(rec.PastScalings)-maxPastScalings, 0):]
}

// retireEndedScalings makes way for a deploy, whose outcome is newer.
func (s *state) retireEndedScalings(j *job) {
	if j.rec.Scaling.GetState().Terminal() {
		s.retireScaling(j, j.rec.Scaling)
		j.rec.Scaling = nil
	}
	if j.rec.Scale.GetState().Terminal() {
		s.retireScaling(j, j.rec.Scale)
		j.rec.Scale = nil
	}
}

func (j *job) describeRescale() string {
	return fmt.Sprintf("it was scaled to %d in the meantime", j.rec.Instances)
}

// isScaling reports whether the job has a scaling that has yet to succeed.
func (j *job) isScaling() bool { return j.rec.Scaling.IsOpen() || j.rec.Scale.IsOpen() }

// supersedeScaling ends the scaling of a spec for good, because the job moves to the spec of another deploy. One that
// depends on a deploy ends with that.
func (s *state) supersedeScaling(j *job, next *deploy) {
	if rec := j.rec.Scaling; rec.IsOpen() && rec.Deploy == 0 && next.rec.Digest != j.target().rec.Digest {
		s.endScaling(j, rec, deploySuperseded, fmt.Sprintf("deploy %d has replaced its spec", next.rec.Number))
	}
}

// evaluateScalings decides the outcomes of a job's scalings, if it can.
func (js *jobs) evaluateScalings(j *job) {
	if j.rec.Scaling.IsOpen() && js.checkScalingDeploy(j) {
		js.evaluateScaling(j, j.rec.Scaling, j.demandOfSpec(j.rec.Scaling.CreatedAt, j.rec.Scaling.Resumed))
	}
	if rec := j.rec.Scale; rec.IsOpen() && rec.To != j.rec.Instances {
		js.endScaling(j, rec, deploySuperseded, j.describeRescale())
	} else if rec.IsOpen() {
		js.evaluateScaling(j, rec, demandOfScale(rec.CreatedAt))
	}
}

func (js *jobs) evaluateScaling(j *job, rec *record.Scaling, d demand) {
	// Damage is no excuse for a change that has removed instances, or has seen the last one go, if nothing serves.
	d.needsOneReady = rec.From > rec.To || rec.CreatedAt < js.now
	tally := js.tallyInstances(j, d)
	switch target := j.target().rec; {
	case j.rec.Removing:
		js.endScaling(j, rec, deploySuperseded, "the job is removed")
	case tally.isComplete():
		js.endScaling(j, rec, deploySucceeded, js.describeDamaged(j, tally.damaged))
	case rec.State == deployFailed, !d.isScale && j.inProgress() != nil:
		return // it keeps its reason, and a later deploy of its spec has its own deadline
	case target.State.Terminal() && target.AwaitsBefore():
		js.endScaling(j, rec, deployFailed, "no instance starts until update.before has succeeded: deploy it again")
	case !d.isScale && target.State == deployFailed:
		js.endScaling(j, rec, deployFailed, describeDeployEnd(target))
	case tally.failing > tally.tolerated:
		js.endScaling(j, rec, deployFailed, fmt.Sprintf("%d of %d instances keep failing", tally.failing, j.rec.Instances))
	default:
		js.checkScalingDeadline(j, rec, tally)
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
		js.endScaling(j, j.rec.Scaling, deploySuperseded, describeDeployEnd(d.rec))
	} else if d.rec.State.Terminal() {
		js.endScaling(j, j.rec.Scaling, deployFailed, describeDeployEnd(d.rec))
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
func (js *jobs) checkScalingDeadline(j *job, rec *record.Scaling, tally instanceTally) {
	waits, length := js.waitsOf(j, tally), j.target().class.spec.Update.Deadline
	if tally.ready > int(rec.MaxReady) || waits.HasFreshStart(rec.ProgressAt) {
		rec = js.editScaling(j, rec)
		rec.MaxReady = max(rec.MaxReady, uint32(tally.ready))
		rec.ProgressAt, rec.Stopwatch = js.now, nil
	}
	deadline := rollout.Deadline{ProgressAt: rec.ProgressAt, Watch: rec.Stopwatch,
		Limit: length.Millis() + rollout.ExtraTime(waits.Blocker, length.Millis())}
	clock := js.clockFor(j, deadline.SavedAt())
	if deadline = deadline.Advance(waits.StoppedBy(), clock); deadline.Watch != rec.Stopwatch {
		rec = js.editScaling(j, rec)
		rec.ProgressAt, rec.Stopwatch = deadline.ProgressAt, deadline.Watch
	}
	if deadline.IsOver(clock) {
		js.endScaling(j, rec, deployFailed, validText(js.describeMissedDeadline(j, tally, length)))
	} else if at := deadline.WakeAt(clock); at != 0 {
		js.touchAt(j, at)
	}
}

// waitsOf returns what a scaling waits for.
func (js *jobs) waitsOf(j *job, tally instanceTally) *rollout.Waits {
	w := &rollout.Waits{}
	for _, in := range tally.awaited {
		w.Instances = append(w.Instances, js.waitingInstance(j, in.number, in.task))
	}
	switch {
	case j.beforeRollout() != nil:
		w.Blocker = rollout.Hook
	case tally.starting == 0 && tally.doubt != nil:
		js.addDoubt(tally.doubt, w)
	default:
		js.addFault(j, w)
	}
	return w
}

func (js *jobs) describeMissedDeadline(j *job, tally instanceTally, deadline api.Duration) string {
	t := tally.example
	if t == nil && tally.starting == 0 && tally.doubt != nil {
		return describeDoubt(js.waitFor(tally.doubt), deadline)
	}
	reason := fmt.Sprintf("no instance became ready within %s: %d of %d are", deadline, tally.ready, j.rec.Instances)
	if t == nil {
		return reason
	}
	detail := t.rec.CheckFailure()
	if t.Queued() {
		detail = js.offers.explainTask(t)
	}
	return reason + fmt.Sprintf("; instance %d is %s", t.rec.Instance, steps.DescribeTask(j.rec, t.rec, detail))
}

// editScaling returns the job's scaling or scale for editing. Editing a job may copy it, so rec only says which.
func (s *state) editScaling(j *job, rec *record.Scaling) *record.Scaling {
	if scale := s.editJob(j).Scale; scale != nil && scale.Number == rec.Number {
		return scale
	}
	return j.rec.Scaling
}

func (s *state) endScaling(j *job, rec *record.Scaling, state record.DeployState, reason string) {
	if rec.State == state {
		return
	}
	rec = s.editScaling(j, rec)
	rec.State, rec.Reason, rec.Stopwatch = state, reason, nil
	s.touchGroupsOf(j.rec.Key)
}
