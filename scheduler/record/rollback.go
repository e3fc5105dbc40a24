package record

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"
)

// RepeatedRollbackPeriod is how long after a completed rollback another one counts as a repetition, which succeeds. A
// later one probably has another purpose, which changing nothing would not serve.
const RepeatedRollbackPeriod = time.Hour

// RollbackAction is the effect of a request for a rollback.
type RollbackAction uint8

// The effects of a request for a rollback.
const (
	RollbackRedeploys RollbackAction = iota // it starts a deploy of an earlier spec
	RollbackReverses                        // it reverses the job's rollout, and starts no deploy
	RollbackRepeats                         // it starts a deploy that continues a failed rollback
	RollbackUnderWay                        // none, since a rollback's deploy is in progress
	RollbackCompleted                       // none, since the job's newest change has been rolled back
)

// Rollback is the decision on a request for a rollback.
type Rollback struct {
	Action RollbackAction
	// To is the deploy to return to, which need not be kept. It is 0 if there is none, or if nothing changes.
	To uint32
	// Earlier is the deploy whose secrets RollbackRepeats uses, or the one because of which nothing changes.
	Earlier *Deploy

	job     *Job
	further uint32 // for RollbackCompleted: the next deploy to go back to, or 0
}

// ChangesNothing reports whether an earlier rollback does, or has done, what the request asks for.
func (r Rollback) ChangesNothing() bool {
	return r.Action == RollbackUnderWay || r.Action == RollbackCompleted
}

// IsRefused reports whether the request fails at a time, Unix ms.
func (r Rollback) IsRefused(now int64) bool {
	return r.Action == RollbackCompleted && now-r.Earlier.EndedAt >= RepeatedRollbackPeriod.Milliseconds()
}

// Explain says why the request changes nothing. It requires ChangesNothing.
func (r Rollback) Explain() string {
	d, key := r.Earlier, r.job.Key
	if r.Action == RollbackUnderWay {
		return fmt.Sprintf("deploy %d is already rolling %s back to deploy %d", d.Number, key, d.Of)
	}
	advice := fmt.Sprintf("to go further back, run `perigee rollback %s --to %d`", key, r.further)
	if r.further == 0 {
		advice = fmt.Sprintf("to choose another deploy of `perigee deploy list %s`, run "+
			"`perigee rollback %[1]s --to NUMBER`", key)
	}
	if d.isRollback() {
		return fmt.Sprintf("deploy %d has already rolled %s back to deploy %d: %s", d.Number, key, d.Of, advice)
	}
	return fmt.Sprintf("deploy %d %s, so %s is already on deploy %d: %s",
		d.Number, undoneOutcomes[d.State], key, r.job.Deploy, advice)
}

var undoneOutcomes = map[DeployState]string{
	DeployState_DEPLOY_STATE_ROLLED_BACK: "was rolled back",
	DeployState_DEPLOY_STATE_CANCELLED:   "was cancelled",
	DeployState_DEPLOY_STATE_FAILED:      "failed",
}

// JobHistory has the records that decide a job's rollback.
type JobHistory struct {
	Job       *Job
	Rollout   *Rollout  // nil if it has none
	Deploys   []*Deploy // those that are kept, the oldest first
	Tasks     iter.Seq[*Task]
	Instances iter.Seq[*Instance]
}

// Rollback decides a request for a rollback. requested is the deploy that the caller has named, or 0. A version that a
// rollback has left returns only by name.
func (h JobHistory) Rollback(requested uint32) Rollback {
	r := h.defaultRollback()
	r.job = h.Job
	namesDefault := requested == r.To || r.Action == RollbackUnderWay && requested == r.Earlier.Of
	switch {
	case requested == 0 || namesDefault:
		return r
	case h.Rollout != nil && requested == h.Rollout.Back:
		return Rollback{Action: RollbackReverses, To: requested}
	}
	return Rollback{To: requested}
}

func (h JobHistory) defaultRollback() Rollback {
	if r := h.Rollout; r != nil {
		d := h.deploy(r.Deploy)
		isReturning := r.Phase == RolloutPhase_ROLLOUT_PHASE_RETURNING
		if isReturning && d.isRollback() && !d.WasEndedByPerson() { // 7f30900c has begun to undo it
			return h.repeat(d)
		}
		if isReturning || !h.carriesRollback(d) {
			return Rollback{Action: RollbackReverses, To: r.Back}
		}
		if r.Phase != RolloutPhase_ROLLOUT_PHASE_KEEPING {
			return Rollback{Action: RollbackUnderWay, Earlier: d}
		}
	}
	current := h.deploy(h.Job.Deploy)
	if current == nil {
		return Rollback{}
	}
	last := h.lastChange(current)
	isUndone := last.Number > current.Number
	// Such a deploy has not reached an instance, or has ended in a pause of its job.
	neededNoReversal := last.AwaitsBefore() || h.Job.Paused
	switch {
	case last.isRollback() && isUndone:
		return h.repeat(last)
	case current.isRollback() && !current.hasSucceeded():
		return h.repeat(current)
	case isUndone && last.State == DeployState_DEPLOY_STATE_FAILED && !neededNoReversal:
		return Rollback{Action: RollbackRepeats, To: current.Number, Earlier: current}
	case h.Rollout == nil && h.runsLaterDeploy():
		return Rollback{To: current.Number}
	case !last.isRollback() && last.Number <= current.origin():
		return Rollback{To: h.previousVersion(current)}
	case current.hasSucceeded():
		return Rollback{Action: RollbackCompleted, Earlier: last, further: h.previousVersion(current)}
	case current.IsRestart():
		return Rollback{To: current.From}
	}
	return Rollback{To: h.previousVersion(current)}
}

// carriesRollback reports whether reversing the deploy of the job's rollout would undo a rollback. d may be nil.
func (h JobHistory) carriesRollback(d *Deploy) bool {
	if d.IsRestart() {
		return h.deploy(d.origin()).isRollback() && h.Rollout.Back < d.origin()
	}
	return d.isRollback()
}

// lastChange returns the newest deploy that has been undone since the current spec came, or else the one that brought
// it. That has only its number if it is no longer kept.
func (h JobHistory) lastChange(current *Deploy) *Deploy {
	for _, d := range slices.Backward(h.Deploys) {
		if d.Number < current.origin() {
			break
		}
		isUndone := d.Number > current.Number
		keptTheSpec := d.IsRestart() && !isUndone
		isWithdrawnRollback := d.isRollback() && isUndone && d.WasEndedByPerson()
		if !keptTheSpec && !isWithdrawnRollback && d.State != DeployState_DEPLOY_STATE_SUPERSEDED {
			return d
		}
	}
	return cmp.Or(h.deploy(current.origin()), &Deploy{Number: current.origin()})
}

// repeat continues the deploy of a rollback that has not succeeded.
func (h JobHistory) repeat(failed *Deploy) Rollback {
	return Rollback{Action: RollbackRepeats, To: cmp.Or(h.deploy(failed.Of), failed).Number, Earlier: failed}
}

// previousVersion returns the last successful deploy before current that has another spec, and that no rollback has
// left. It returns 0 if there is none.
func (h JobHistory) previousVersion(current *Deploy) uint32 {
	for _, d := range slices.Backward(h.Deploys) {
		if d.Number < current.Number && d.hasSucceeded() && d.Digest != current.Digest && !h.wasLeft(d) {
			return d.Number
		}
	}
	return 0
}

// Successful returns the deploy that runs successfully: the last that has succeeded, unless a rollback leaves it. It
// returns nil if there is none.
func (h JobHistory) Successful() *Deploy {
	for _, d := range slices.Backward(h.Deploys) {
		if d.Number <= h.Job.Stable && d.hasSucceeded() && !h.wasLeft(d) {
			return d
		}
	}
	return nil
}

// wasLeft reports whether a rollback has gone back past a deploy.
func (h JobHistory) wasLeft(d *Deploy) bool {
	return slices.ContainsFunc(h.Deploys, func(r *Deploy) bool {
		wasUndone := r.State == DeployState_DEPLOY_STATE_ROLLED_BACK || r.State == DeployState_DEPLOY_STATE_CANCELLED
		return r.isRollback() && !wasUndone && r.Of < d.Number && d.Number < r.Number
	})
}

// runsLaterDeploy reports whether a rollback to the job's current deploy has left an instance on a later one.
func (h JobHistory) runsLaterDeploy() bool {
	isLater := map[uint32]bool{}
	for _, d := range h.Deploys {
		if d.TaskGeneration() > h.Job.Deploy {
			isLater[d.Number] = true
		}
	}
	if len(isLater) == 0 {
		return false
	}
	for i := range h.Instances {
		if i.HasNewerVolumes(h.Job.Deploy) {
			return true
		}
	}
	for t := range h.Tasks {
		if isLater[t.Deploy] && t.Run == "" && t.StopAt == 0 && !t.State.Terminal() {
			return true
		}
	}
	return false
}

// deploy returns nil for a deploy that is not kept.
func (h JobHistory) deploy(number uint32) *Deploy {
	if i := slices.IndexFunc(h.Deploys, func(d *Deploy) bool { return d.Number == number }); i >= 0 {
		return h.Deploys[i]
	}
	return nil
}

func (d *Deploy) isRollback() bool   { return d.GetKind() == DeployKind_DEPLOY_KIND_ROLLBACK }
func (d *Deploy) hasSucceeded() bool { return d.State == DeployState_DEPLOY_STATE_SUCCEEDED }

// origin returns the number of the deploy whose spec a restart has kept, and for any other deploy its own.
func (d *Deploy) origin() uint32 {
	if d.IsRestart() {
		return cmp.Or(d.Origin, d.Of, d.Number)
	}
	return d.Number
}
