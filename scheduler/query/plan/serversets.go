package plan

import "github.com/perigee-sched/perigee/api"

// checkServerSet warns if the deploy would succeed, and leave clients without instances, should its ServerSet be
// unwritable.
func (p *planner) checkServerSet() {
	announce := p.spec.Announce
	if announce == nil || p.old == nil {
		return
	}
	isMove := p.old.Announce != nil && p.old.Announce.ServerSet != announce.ServerSet
	isBlueGreen := p.Action == api.PlanDeploy && p.policy().Strategy == api.StrategyBlueGreen
	switch {
	case isBlueGreen && announce.Wait:
		p.warnf("announce.wait does not delay a blue-green switch: if the ServerSet cannot be written, the deploy " +
			"succeeds, and clients do not find the new instances; use update.strategy: rolling to wait for it")
	case isMove && !announce.Wait:
		p.warnf("the instances leave their old ServerSet even if the new one cannot be written: " +
			"set announce.wait to keep them there until they are in the new one")
	}
}
