package plan

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// OutageWarnings returns what a plan would say about the outage of a service, for a rollback or bounce that has just
// begun. s and o are from before that.
func OutageWarnings(s State, o *core.Observed, begun *record.Deploy) []string {
	if s.Job(begun.Job).GetInstances() != 1 {
		return nil
	}
	spec, err := api.ParseSpec(begun.Spec)
	if err != nil || spec.Kind != api.KindService || spec.PerAgent {
		return nil
	}
	spec.Instances = nil // these deploys keep the number
	p := newPlanner(s, o, spec, map[string]*api.ImageConfig{spec.Job: api.ParseImageConfig(begun.Image)})
	p.compare(spec, nil)
	if begun.Kind == record.DeployKind_DEPLOY_KIND_BOUNCE {
		p.Action = api.PlanDeploy // although nothing changes
	}
	p.planRestarts()
	p.simulatePlacement()
	p.Warnings = nil
	p.checkOutage()
	return p.Warnings
}

// checkOutage warns if a service's only instance has to stop first, and its spec does not ask for that.
func (p *planner) checkOutage() {
	if p.desiredInstances() != 1 || len(p.Fit.StopFirst) == 0 {
		return
	}
	isIntended := p.policy().StopFirst || p.spec.Update.MaxUnavailable != ""
	if !isIntended && p.readyInstances()[0] {
		p.warnf("the service is down until its new task is ready, since no agent can start that while the old one " +
			"runs: set update.max_unavailable to 0 to wait for capacity, or to 1 to accept this")
	}
}
