package attention

import (
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// OfDeploy returns the diagnosis of a deploy, which is zero unless the deploy has failed.
func OfDeploy(d *record.Deploy) api.Diagnosis {
	if d.State != record.DeployState_DEPLOY_STATE_FAILED && d.State != record.DeployState_DEPLOY_STATE_ROLLED_BACK {
		return api.Diagnosis{}
	}
	return roughDiagnosis(d.Reason, d.Job)
}

func roughDiagnosis(message, job string) api.Diagnosis {
	if message == "" {
		return api.Diagnosis{}
	}
	return api.Diagnosis{Cause: strings.ToUpper(message[:1]) + message[1:] + ".",
		Consequence: "The job does not run as its spec asks.", NextStep: "Look at the details.",
		Command: "perigee explain " + job}
}
