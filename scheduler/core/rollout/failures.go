package rollout

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// RemedyOf returns what becomes of a deploy if it fails now. A rollback is never undone.
func RemedyOf(rec *record.Rollout, d *record.Deploy, p *steps.Policy, keepsData func() bool) Remedy {
	switch {
	case rec.Phase == returning:
		return Stop
	case rec.Resumed:
		return PauseJob
	case IsRollback(rec, d):
		return Stop
	case p.OnFailure == api.FailurePauses:
		return PauseDeploy
	case p.OnFailure == api.FailureRollsBack && rec.Back != 0 && !keepsData():
		return Undo
	}
	return Stop
}

func (m *machine) fail(cause Cause, instances ...uint32) {
	m.do(Fail{Cause: cause, Remedy: RemedyOf(m.rec, m.Deploy, m.Policy, m.KeepsData), Instances: instances})
}

// checkFailures fails the rollout if it has a reason to, other than its deadline, and reports whether it did. What
// happens in a pause is judged when that ends.
func (m *machine) checkFailures() bool {
	switch {
	case m.rec.Phase == before:
		return m.failIf(HookFailed, m.Hook.hasFailed())
	case m.rec.Phase == keeping, m.isStalled():
		return false
	case m.rec.IsPaused():
		if m.isBakeSpoiled() && m.rec.StableAt != 0 {
			m.edit().StableAt = 0 // so that it is still spoiled after the instance has recovered
		}
		return false
	}
	return m.checkGivenUp() || m.checkStep()
}

func (m *machine) failIf(cause Cause, applies bool, instances ...uint32) bool {
	if applies {
		m.fail(cause, instances...)
	}
	return applies
}

// checkGivenUp applies the limit on instances that the rollout goes on without.
func (m *machine) checkGivenUp() bool {
	if m.isRollback() {
		return m.checkRollback()
	}
	if len(m.rec.Skipped) > m.Policy.Failures.AtMost(m.size()) { // agents have left, so a percentage tolerates fewer
		m.edit().Skipped = nil
		m.do(Wake{At: m.clock.Now})
		return true
	}
	if failed := Failed(m.rec, m.Job, m.Policy); !Tolerates(m.rec, m.Job, m.Policy) {
		return m.failIf(TooManyFailures, true, failed...)
	}
	return m.failIf(TooManyLost, HasLostTooMany(m.rec, m.Job, m.Policy))
}

// Failed returns the instances of a job whose tasks have used up their retries, in order.
func Failed(rec *record.Rollout, job *record.Job, p *steps.Policy) (numbers []uint32) {
	for number := range rec.Failures {
		if job.HasInstance(number) && p.IsOutOfRetries(rec, number) && !rec.Skipped[number] {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return numbers
}

// CountFailed returns how many instances count against update.failures, including those that are skipped or lost.
func CountFailed(rec *record.Rollout, job *record.Job, p *steps.Policy) int {
	n := len(Failed(rec, job, p)) + int(rec.LostAgents)
	for number := range rec.Skipped {
		if job.HasInstance(number) {
			n++
		}
	}
	return n
}

// Tolerates reports whether a deploy may go on although the tasks of some instances, if any, keep failing.
func Tolerates(rec *record.Rollout, job *record.Job, p *steps.Policy) bool {
	return len(Failed(rec, job, p)) == 0 || CountFailed(rec, job, p) <= p.Failures.AtMost(int(job.Instances))
}

// HasLostTooMany reports whether lost agents take a per-agent deploy beyond update.failures.
func HasLostTooMany(rec *record.Rollout, job *record.Job, p *steps.Policy) bool {
	return rec.LostAgents > 0 && CountFailed(rec, job, p) > p.Failures.AtMost(int(job.Instances+rec.LostAgents))
}

// checkStep applies the checks of the step, and what the last one has to show.
func (m *machine) checkStep() bool {
	if m.rec.Phase == returning {
		return false
	}
	crashed := m.withFailedSidecar()
	isUntried := m.isStable && m.size() == 0 && m.WasScaledByUser
	if isUntried { // undoing it would return volumes to the earlier version
		m.do(Fail{Cause: ScaledToZero, Remedy: Stop})
		return true
	}
	return m.failIf(SidecarFailed, len(crashed) > 0, crashed...) ||
		m.failIf(StepFailures, m.exceedsStepFailures()) ||
		m.failIf(BakeInterrupted, m.isBakeSpoiled()) ||
		m.failIf(NoProof, m.lacksProof()) ||
		m.failIf(SettingsRefused, m.isStable && m.Conditions.Rejections > *m.Policy.Retries)
}

func (m *machine) checksHealth() bool { return m.step.Checks != nil && m.step.Checks.Healthy }

// withFailedSidecar returns the instances of the step that violate checks.healthy by a sidecar, in order.
func (m *machine) withFailedSidecar() (numbers []uint32) {
	if !m.checksHealth() || len(m.rec.SidecarFailures) == 0 {
		return nil
	}
	for position := range steps.MembersOf(m.Job, m.rec, m.step).All {
		number := m.Job.InstanceAt(position)
		if _, hasFailed := m.rec.SidecarFailures[number]; hasFailed {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

func (m *machine) exceedsStepFailures() bool {
	checks := m.step.Checks
	return checks != nil && checks.Failures != "" && int(m.rec.StepFailures) > checks.Failures.AtMost(m.step.Target())
}

// isBakeSpoiled reports whether an instance has violated checks.healthy.
func (m *machine) isBakeSpoiled() bool {
	isChecked := m.rec.Phase == baking && m.step.Bake > 0 && m.checksHealth()
	return isChecked && (hasSpoiledBake(m.rec) || m.hasRelapse())
}

// hasSpoiledBake reports whether an instance has relapsed while the bake was paused.
func hasSpoiledBake(rec *record.Rollout) bool { return rec.Phase == baking && rec.StableAt == 0 }

// lacksProof reports whether a step has to show that a new version works, and has excused all of its instances.
// A rollback skips a canary like any other instance.
func (m *machine) lacksProof() bool {
	isDecisive := m.step.Last() || m.step.IsCanary && !m.isRollback()
	replacesTasks := m.step.Target() > 0 && !m.Deploy.IsInPlace()
	return m.isStable && isDecisive && replacesTasks && !m.Works
}
