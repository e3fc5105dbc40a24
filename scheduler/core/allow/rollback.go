package allow

import (
	"errors"
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// ErrNoTarget means that the deploy to return to does not exist, or is no longer kept.
var ErrNoTarget = errors.New("there is no deploy to return to")

// Reverse is the rule for a rollback that undoes a rollout. back is the deploy that it returns to, or nil.
func Reverse(r *record.Rollout, back *record.Deploy) error {
	switch {
	case r.Phase == record.RolloutPhase_ROLLOUT_PHASE_RETURNING:
		return ErrNoEffect
	case back == nil:
		return fmt.Errorf("deploy %d of %s has no earlier successful deploy to return to: cancel or supersede it",
			r.Deploy, r.Job)
	}
	return nil
}

// Redeploy is the rule for a rollback that starts a deploy with the spec of to, which may be nil. isSettledOn reports
// whether the job has no rollout, and all its instances run what that deploy would start.
func Redeploy(decision record.Rollback, to *record.Deploy, isSettledOn func() bool) error {
	if to == nil {
		return ErrNoTarget
	}
	if err := runSpecOf(to); err != nil {
		return err
	}
	return effectIf(decision.Action == record.RollbackRepeats || !isSettledOn())
}

// CancelGroup is the rule for cancelling a deploy group.
func CancelGroup(g *record.Group) error {
	if g.State.Terminal() {
		return fmt.Errorf("deploy group %s has already ended: %s", g.Id, record.StateName(g.State))
	}
	return effectIf(g.State != record.DeployState_DEPLOY_STATE_ROLLING_BACK)
}
