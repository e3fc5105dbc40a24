package rollout

import (
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// CheckSteering returns why a user cannot pause, resume, promote, pulse or cancel an unfinished deploy, or nil.
func CheckSteering(rec *record.Rollout) error {
	if rec.Phase == record.RolloutPhase_ROLLOUT_PHASE_RETURNING {
		return fmt.Errorf("deploy %d of %s is already rolling back to deploy %d: "+
			"wait for it, or supersede it with another deploy (--replace)", rec.Deploy, rec.Job, rec.Back)
	}
	return nil
}

// CheckPromotion reports whether promoting a deploy at a step changes anything, or returns why it is refused.
func CheckPromotion(rec *record.Rollout, step steps.Step, full bool) (hasEffect bool, err error) {
	switch {
	case rec.IsPaused():
		return false, fmt.Errorf("resume deploy %d of %s first: it is %s", rec.Deploy, rec.Job, steps.PausedText(rec))
	case rec.PromotedFully:
		return false, nil
	case rec.AwaitsResume:
		return false, fmt.Errorf("deploy %d of %s is %s", rec.Deploy, rec.Job, steps.AwaitsResume)
	case full:
		return true, nil
	case rec.IsBefore():
		return false, fmt.Errorf("deploy %d of %s waits for update.before, which cannot be skipped",
			rec.Deploy, rec.Job)
	case rec.StableAt == 0:
		return false, fmt.Errorf("deploy %d of %s is still moving instances: promote it when %s is complete, "+
			"or promote it fully", rec.Deploy, rec.Job, step.Label())
	}
	return true, nil
}
