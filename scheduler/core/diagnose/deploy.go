package diagnose

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// OfDeploy returns the diagnosis of a deploy that has failed or is rolled back, and zero for any other. pausedBy is the
// failure that has paused a deploy in progress, or "".
func OfDeploy(d *record.Deploy, pausedBy string) api.Diagnosis {
	switch d.State {
	case record.DeployState_DEPLOY_STATE_FAILED:
		out := causeOfDeploy(d, d.Reason)
		return Because(out, cmp.Or(out.Consequence, fmt.Sprintf("Deploy %d failed.", d.Number)))
	case record.DeployState_DEPLOY_STATE_ROLLED_BACK:
		out := causeOfDeploy(d, d.Reason)
		return Because(out, cmp.Or(out.Consequence, fmt.Sprintf("Deploy %d was rolled back.", d.Number)))
	case record.DeployState_DEPLOY_STATE_ROLLING_BACK:
		if isRecorded(d, d.Reason) {
			return Because(causeOfDeploy(d, d.Reason), fmt.Sprintf("Deploy %d is being rolled back.", d.Number))
		}
	case record.DeployState_DEPLOY_STATE_IN_PROGRESS:
		if pausedBy != "" {
			return Because(causeOfDeploy(d, pausedBy),
				fmt.Sprintf("Deploy %d is paused until somebody resumes it or rolls it back.", d.Number))
		}
	default:
	}
	return api.Diagnosis{}
}

// WithoutExpiredTask returns a deploy's diagnosis with another next step if that is about a task that is no longer
// kept. find returns nil for such a task.
func WithoutExpiredTask(d *record.Deploy, out api.Diagnosis, find func(id string) *record.Task) api.Diagnosis {
	if id := taskOfCommand(out.Command); id != "" && find(id) == nil {
		out.NextStep, out.Command = fixAndDeploy, deployCommand(d)
	}
	return out
}

const fixAndDeploy = "Fix the cause, and deploy again."

// isRecorded reports whether a deploy's record of a failure belongs to a reason.
func isRecorded(d *record.Deploy, reason string) bool {
	return d.Failure != nil && strings.HasPrefix(reason, d.Failure.Reason)
}

func causeOfDeploy(d *record.Deploy, reason string) api.Diagnosis {
	switch {
	case isRecorded(d, reason):
		return d.Failure.Diagnosis.API()
	case d.EndedBy != "" && d.State == record.DeployState_DEPLOY_STATE_ROLLED_BACK:
		return api.Diagnosis{Cause: "The rollback was requested by `" + d.EndedBy + "`.",
			Consequence: Sentence(d.Reason), // it names the instances and the data that are not restored
			NextStep:    "Fix what led to it before you deploy this spec again.", Command: deployCommand(d)}
	}
	return OfDeployReason(d, reason)
}

// OfDeployReason returns the diagnosis of a deploy's failure of which only the reason is known.
func OfDeployReason(d *record.Deploy, reason string) api.Diagnosis {
	return api.Diagnosis{Cause: cmp.Or(Sentence(reason), "The cause was not recorded."),
		NextStep: fixAndDeploy, Command: deployCommand(d)}
}

func deployCommand(d *record.Deploy) string {
	return fmt.Sprintf("perigee deploy show %s %d", d.Job, d.Number)
}
