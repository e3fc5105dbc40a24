package core

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/cut"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A deploy records the root cause of its failure, since its tasks expire and placement's verdicts change.

// maxFailurePrefix is how much of its reason identifies a failure, in bytes.
const maxFailurePrefix = 200

// recordFailure records why a deploy has failed. root is zero if the reason says all that is known.
func (ro *rollouts) recordFailure(d *deploy, reason string, root api.Diagnosis) {
	root = cmp.Or(root, diagnose.OfDeployReason(d.rec, reason))
	root.Consequence = ""
	prefix := cut.Head(reason, maxFailurePrefix)
	ro.editDeploy(d).Failure = &record.DeployFailure{Reason: prefix, Diagnosis: record.DiagnosisOf(root)}
}

// recordConsequence records what has become of a deploy that ends as failed. outcome follows "Deploy 1 failed".
func (ro *rollouts) recordConsequence(d *deploy, outcome string) {
	ro.setConsequence(d, fmt.Sprintf("Deploy %d failed%s.", d.rec.Number, outcome))
}

// recordRollbackWarnings records what a finished rollback has not restored.
func (ro *rollouts) recordRollbackWarnings(d *deploy, warnings []string) {
	if len(warnings) > 0 {
		text := fmt.Sprintf("Deploy %d was rolled back, but %s", d.rec.Number, strings.Join(warnings, "; "))
		ro.setConsequence(d, diagnose.Sentence(text))
	}
}

func (ro *rollouts) setConsequence(d *deploy, consequence string) {
	if f := d.rec.Failure; f != nil {
		root := diagnose.Because(f.Diagnosis.API(), consequence)
		ro.editDeploy(d).Failure = &record.DeployFailure{Reason: f.Reason, Diagnosis: record.DiagnosisOf(root)}
	}
}

// diagnoseOutOfRetries returns why a deploy has given up on instances. Others may have failed too, and recovered.
func (r *jobRollout) diagnoseOutOfRetries() api.Diagnosis {
	hasRetries := func(number uint32) bool { return !r.isOutOfRetries(number) || r.rec.Skipped[number] }
	return r.diagnoseFailures(slices.DeleteFunc(r.failedInstances(), hasRetries))
}

// failedInstances returns the instances with a task that has failed in the deploy, in order.
func (r *jobRollout) failedInstances() []uint32 { return slices.Sorted(maps.Keys(r.rec.Failures)) }

// diagnoseFailures returns why tasks of instances have failed.
func (r *jobRollout) diagnoseFailures(numbers []uint32) api.Diagnosis {
	var all []api.Diagnosis
	for _, number := range numbers[:min(len(numbers), diagnose.MaxEvidence)] {
		if _, exists := r.job.rec.PositionOf(number); exists {
			all = append(all, r.diagnoseFailure(number))
		}
	}
	return diagnose.Combine(all)
}

// diagnoseFailure returns the root cause of lastFailure.
func (r *jobRollout) diagnoseFailure(number uint32) api.Diagnosis {
	s, version := r.job.slot(number), r.goal().version()
	if problem := r.rec.SidecarFailures[number]; problem != "" {
		return cmp.Or(diagnose.OfSidecars(recordOf(s.onVersion(version))), diagnose.Unexplained(r.job.rec.Key, problem))
	}
	return cmp.Or(r.diagnoseBalancer(number), diagnose.OfEnded(recordOf(s.lastOn(version))))
}

// diagnoseBalancer returns zero unless an instance only lacks its place in the load balancer.
func (r *jobRollout) diagnoseBalancer(number uint32) api.Diagnosis {
	if !r.isUnregistered(number) {
		return api.Diagnosis{}
	}
	return api.Diagnosis{
		Cause:    diagnose.Detailed("The load balancer did not register the task", r.job.upstreams.rec.LastResponse),
		NextStep: "Check the load balancer, and the job's `balancer` settings.",
		Command:  "perigee explain " + r.job.rec.Key,
	}
}

// diagnoseStep returns why instances of a deploy step are not ready.
func (ro *rollouts) diagnoseStep(r *jobRollout, step steps.Step) api.Diagnosis {
	var all []api.Diagnosis
	var unpinned *api.Diagnosis // all such tasks have the same one, which takes a scan of the agents
	version := r.goal().version()
	for number := range r.instancesOf(step) {
		s := r.job.slot(number)
		live, ended := s.onVersion(version), s.lastOn(version)
		switch {
		case len(all) == diagnose.MaxEvidence:
			return diagnose.Combine(all)
		case r.works(number), live == nil && ended == nil:
			continue
		case r.isOutOfRetries(number) && !r.rec.Skipped[number]:
			all = append(all, r.diagnoseFailure(number))
			continue
		}
		i := diagnose.Instance{Live: recordOf(live), Ended: recordOf(ended)}
		switch {
		case live == nil || !live.Queued():
		case ro.placer.PinOf(live) != "":
			i.Pending = ro.offers.diagnoseTask(live)
		default:
			if unpinned == nil {
				unpinned = new(ro.offers.diagnoseTask(live))
			}
			i.Pending = *unpinned
		}
		root := cmp.Or(r.diagnoseBalancer(number), ro.diagnoseAnnouncement(live), i.Diagnose(ro.now))
		if r.job.wait.GetKind() == waitRoom {
			root.NextStep = "The only instance keeps serving, and there is no capacity for a second task. Free " +
				"some, or set `update.max_unavailable` to 1 to accept an outage."
		}
		all = append(all, root)
	}
	return diagnose.Combine(all)
}

// diagnoseBefore returns why update.before has failed, or has not ended.
func (ro *rollouts) diagnoseBefore(r *jobRollout, reason string) api.Diagnosis {
	var root api.Diagnosis
	if before := r.deploy.rec.Before; before.State == runFailed {
		root = diagnose.OfEnded(recordOf(ro.taskByID[before.Task]))
	} else if run := ro.beforeRunOf(r); before.State == runActive && run != nil && run.task != nil {
		i := diagnose.Instance{Live: run.task.rec}
		if run.task.Queued() {
			i.Pending = ro.offers.diagnoseTask(run.task)
		}
		root = i.Diagnose(ro.now)
	}
	return cmp.Or(diagnose.Within("`update.before`", root), diagnose.OfDeployReason(r.deploy.rec, "The hook "+reason))
}

// diagnoseGate returns the diagnosis of a deploy that its gate has failed.
func (r *jobRollout) diagnoseGate(statement, response string) api.Diagnosis {
	d := diagnose.OfDeployReason(r.deploy.rec, statement+": "+response)
	d.NextStep = "Find out from the gate's service what is wrong with the new version."
	return d
}

// diagnoseTask returns the root cause of explainTask. It is zero for a task that only waits for an offer or its turn.
func (o *offers) diagnoseTask(t *task) api.Diagnosis {
	if o.placer.PinOf(t) != "" {
		return diagnose.OfPinned(t.rec.Job, o.explainTask(t))
	}
	if reason := o.explain(t.class, t.Class()); !placement.MayFit(reason) {
		return diagnose.OfPending(t.rec.Job, reason)
	}
	return api.Diagnosis{}
}

// recordOf returns nil for no task.
func recordOf(t *task) *record.Task {
	if t == nil {
		return nil
	}
	return t.rec
}
