package attention

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A deploy that waits for a person does what somebody has asked for, so it is no problem, and raises no event. Every
// overview still says so, since nothing else will move it.

// DecisionOf returns the decision that a job's deploy in progress waits for, or nil. rec may be nil.
func DecisionOf(job *record.Job, rec *record.Rollout) *api.DeployDecision {
	isReturning := rec.GetPhase() == record.RolloutPhase_ROLLOUT_PHASE_RETURNING
	isKeeping := rec.GetPhase() == record.RolloutPhase_ROLLOUT_PHASE_KEEPING
	if rec == nil || job.Paused || job.Removing || isReturning || isKeeping {
		return nil
	}
	decision := func(action, wait, verb string) *api.DeployDecision {
		return &api.DeployDecision{Action: action, Message: Message(fmt.Sprintf("deploy %d %s", rec.Deploy, wait)),
			Command: "perigee " + verb + " " + job.Key}
	}
	switch {
	case rec.IsPaused():
		return decision("resume-deploy", "is "+steps.PausedText(rec), "resume")
	case rec.PulseMissed:
		return decision("pulse-deploy", "waits for a pulse", "pulse")
	case rec.Phase == record.RolloutPhase_ROLLOUT_PHASE_PROMOTION:
		return decision("promote-deploy", "waits to be promoted", "promote")
	}
	return nil
}
