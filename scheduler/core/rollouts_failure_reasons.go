package core

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// explainFailure words the failure of a rollout. root is zero if cause says all that is known.
func (ro *rollouts) explainFailure(r *jobRollout, d *description, f rollout.Fail) (cause string, root api.Diagnosis) {
	j, step, deadline := r.job, d.Step(r.rec), r.policy.Deadline
	rollback := "the rollback"
	if j.isRollingBack() { // stopDeploy names it
		rollback = "it"
	}
	switch f.Cause {
	case rollout.TooManyFailures:
		return r.describeTooMany(f.Instances[0]), r.diagnoseOutOfRetries()
	case rollout.TooManyLost:
		return r.lostAgentsNote() + ", which is more than update.failures tolerates", root
	case rollout.SidecarFailed:
		return step.Title() + ": " + r.describeFailed(f.Instances[0]), r.diagnoseOutOfRetries()
	case rollout.StepFailures:
		return fmt.Sprintf("%s: new tasks failed %s during this step (%s)", step.Title(), times(int(r.rec.StepFailures)),
			formatTolerated(step.Checks.Failures.AtMost(step.Target()))), r.diagnoseFailures(r.failedInstances())
	case rollout.ScaledToZero:
		return "the service was scaled to 0 before the deploy had finished: scale it up, and deploy again", root
	case rollout.SettingsRefused:
		return r.explainSettings(fmt.Sprintf(", and failed %s (%s)",
			times(d.Conditions.Rejections), formatTolerated(*r.policy.Retries)))
	case rollout.NoAgentsLeft:
		return ro.describeLackOfAgents(j), root
	case rollout.GateLate:
		gate, response := step.Checks.Gate, cmp.Or(r.rec.GateResponse, "it did not respond")
		return fmt.Sprintf("%s: the gate %s did not pass within %s: %s", step.Title(), gate.URL, gate.Deadline, response),
			r.diagnoseGate(fmt.Sprintf("The gate did not pass within %s", gate.Deadline), response)
	case rollout.Unfinished:
		return r.explainUnfinished(d)
	case rollout.BakeInterrupted:
		cause = step.Title() + ": an instance stopped being ready during the bake" + ro.awaitedNote(r, d)
	case rollout.NoProof:
		cause = ro.describeLackOfProof(r, step)
	case rollout.NoProgress:
		cause = fmt.Sprintf("no instance became ready within %s%s", deadline, ro.awaitedNote(r, d))
	case rollout.Flapping:
		cause = fmt.Sprintf("%s: its instances did not stay ready for %s, even after another %s%s",
			step.Title(), step.Bake, deadline, ro.awaitedNote(r, d))
	case rollout.AgentsBlocked:
		cause = fmt.Sprintf("no instance became ready within %s: %s; "+
			"repair or drain such agents, or raise update.failures to skip them",
			deadline, ro.describeBlocked(j, f.Instances))
	case rollout.BudgetSpent:
		cause = rollback + " can skip no more instances within the disruption budget: " +
			ro.describeSkipped(r, f.Instances)
	case rollout.WorksNowhere:
		cause = rollback + " has failed on each instance that it has tried: " + ro.describeSkipped(r, f.Instances)
	case rollout.LeftBehind:
		count := english.Count(len(f.Instances), "instance")
		cause = rollback + " has skipped " + count + ": " + ro.describeSkipped(r, f.Instances)
	case rollout.HookFailed, rollout.HookLate:
		panic("core: update.before fails in advanceBefore")
	}
	return cause, ro.diagnoseStep(r, step)
}

// awaitedNote returns a suffix about the first instance that a step waits for, if there is one.
func (ro *rollouts) awaitedNote(r *jobRollout, d *description) string {
	for in := range d.Awaited(r.rec) {
		return ": " + ro.services.describeInstance(r, r.goal().version(), in.Number, r.job.wait, ro.offers.explainTask)
	}
	return ""
}

func (r *jobRollout) describeTooMany(example uint32) string {
	reason, allowed := r.describeFailed(example), r.policy.Failures.AtMost(int(r.job.rec.Instances))
	if allowed == 0 {
		return reason
	}
	failed := rollout.CountFailed(r.rec, r.job.rec, r.policy)
	return fmt.Sprintf("%d instances failed (%s); %s", failed, formatTolerated(allowed), reason)
}

// describeFailed says why a rollout has given up on an instance whose tasks have failed.
func (r *jobRollout) describeFailed(instance uint32) string {
	if problem := r.rec.SidecarFailures[instance]; problem != "" {
		return fmt.Sprintf("instance %d failed, because its %s", instance, problem)
	}
	return fmt.Sprintf("instance %d failed %s (%s): %s",
		instance, times(int(r.rec.Failures[instance])), formatTolerated(*r.policy.Retries), lastFailure(r, instance))
}

// describeSkipped says why a rollback has given up on instances.
func (ro *rollouts) describeSkipped(r *jobRollout, numbers []uint32) string {
	return validText(english.ListFunc(numbers, maxNamedInstances, func(number uint32) string {
		switch s := r.job.slot(number); {
		case !r.rec.Skipped[number]:
			return r.describeFailed(number)
		case s.blockedByAgent() != nil:
			return ro.describeBlocked(r.job, []uint32{number})
		case s.onVersion(r.goal().version()) != nil:
			return ro.services.describeInstance(r, r.goal().version(), number, nil, ro.offers.explainTask)
		}
		return fmt.Sprintf("instance %d did not become ready within %s", number, r.policy.Deadline)
	}))
}

func (ro *rollouts) describeLackOfProof(r *jobRollout, step steps.Step) string {
	var cause string
	for first := range r.instancesOf(step) {
		cause = lastFailure(r, first)
		if !r.isOutOfRetries(first) || r.rec.Skipped[first] {
			cause = ro.describeBlocked(r.job, []uint32{first})
		}
		break
	}
	switch {
	case step.IsCanary:
		return step.Label() + ": no canary is ready: " + cause
	case r.isBlueGreen():
		return "no instance of the new set is ready: " + cause
	}
	return "no instance of the new version is ready: " + cause
}

// explainUnfinished words the failure of a last step whose instances are ready.
func (r *jobRollout) explainUnfinished(d *description) (string, api.Diagnosis) {
	deadline := r.policy.Deadline
	nextStep := "Check the machine, and start its Mesos agent. Then deploy again."
	switch d.wait.GetKind() {
	case waitBalancerSettings:
		return r.explainSettings(fmt.Sprintf(" within %s", deadline))
	case waitServerSet:
		return fmt.Sprintf("the instances were not announced within %s", deadline), diagnoseServerSet(r.job)
	case waitSurplusServing:
		nextStep = "Find out why the remaining instances do not serve. Then deploy again."
	default:
	}
	return describeDoubt(d.wait, deadline), api.Diagnosis{
		Cause:    "The deploy could not be confirmed: " + d.wait.Describe() + ".",
		NextStep: nextStep,
		Command:  "perigee explain " + r.job.rec.Key,
	}
}

// describeStopped returns a suffix for the reason of a rollback that has not moved all instances.
func (r *jobRollout) describeStopped() string {
	j := r.job
	advice := fmt.Sprintf("; `perigee rollback %s` continues the rollback", j.rec.Key)
	switch cl := j.target().class; {
	case j.rec.IsWithheld(&record.Task{Deploy: j.rec.Deploy}):
		advice = fmt.Sprintf("; its set was incomplete, so the traffic has not switched: `perigee rollback %s` tries "+
			"again, or deploy the old spec with `strategy: rolling` if both sets do not fit", j.rec.Key)
	case j.hasMovedBackTo(cl):
	case cl.isStateful():
		advice += " once its version works on the instances that are down, or else deploy a fix"
	default:
		advice += ", but first check that its version can start, since none of its new tasks is ready"
	}
	return strings.TrimSuffix("; "+j.describeMix(int(j.rec.Instances)), "; ") + advice
}

func times(n int) string {
	if n == 1 {
		return "once"
	}
	return fmt.Sprintf("%d times", n)
}

func formatTolerated(n int) string {
	if n == 0 {
		return "none tolerated"
	}
	return fmt.Sprintf("%d tolerated", n)
}
