package ui

import (
	"fmt"
	"net/url"

	"github.com/perigee-sched/perigee/api"
)

// attentionPath returns the page with the details of a problem, or "" if there is none.
func attentionPath(a api.Attention) string {
	switch {
	case a.Reason == api.AttentionIdentityFailing:
		return identityRoute
	case a.Agent != "":
		return pathOf("ui/agents", a.Agent)
	case a.Repository != "":
		return pathOf("ui/repositories", a.Repository)
	case a.DeployGroup != "":
		return deployGroupPath(a.DeployGroup)
	case a.Job == "":
		return ""
	case a.Volume != "":
		return "/ui/volumes?" + url.Values{"job": {a.Job}}.Encode()
	case a.Group != "":
		return runGroupPath(a.Job, a.Group)
	case a.Run != "":
		return pathOf("ui/jobs", a.Job, "runs", a.Run)
	case a.Task != "":
		return pathOf("ui/tasks", a.Task)
	case a.Deploy != 0:
		return pathOf("ui/jobs", a.Job, "deploys", a.Deploy)
	}
	return ""
}

// nextStep is a link to the details of a problem.
type nextStep struct{ Label, Path string }

// nextStepOf returns where to look into a problem.
func nextStepOf(a api.Attention) nextStep {
	step := nextStep{Path: attentionPath(a)}
	switch {
	case a.Reason == api.AttentionIdentityFailing:
		step.Label = "Signing keys"
	case a.Agent != "":
		step.Label = "Agent"
	case a.Repository != "":
		step.Label = "Repository"
	case a.DeployGroup != "":
		step.Label = "Deploy group"
	case a.Volume != "":
		step.Label = "Volumes"
	case a.Group != "":
		step.Label = "Failed runs"
	case a.Run != "":
		step.Label = "Run and logs"
	case a.Reason == api.AttentionInstancesMissing: // a pending task has no logs
		step = nextStep{"Instances", pathOf("ui/jobs", a.Job)}
	case a.Task != "":
		step.Label = "Task and logs"
	case a.Deploy != 0:
		step.Label = fmt.Sprintf("Deploy #%d", a.Deploy)
	case a.Job != "":
		step = nextStep{"Job", pathOf("ui/jobs", a.Job)}
	}
	return step
}

func runGroupPath(job, group string) string {
	return pathOf("ui/jobs", job, "runs") + "?" + url.Values{"group": {group}}.Encode()
}

// withoutQuarantines filters out quarantines, for pages that show them separately with a button to release them.
func withoutQuarantines(all []api.Attention) (rest []api.Attention) {
	for _, a := range all {
		if a.Reason != api.AttentionQuarantined {
			rest = append(rest, a)
		}
	}
	return rest
}
