package api

// checkPerAgent rejects the settings that make no sense for a service with one instance on each agent.
func (p *problems) checkPerAgent(s Spec) {
	if !s.PerAgent {
		return
	}
	if s.Kind != KindService {
		p.forbid(true, "per_agent", "only a service has instances")
		return
	}
	const everywhere = "with per_agent, each matching agent has one instance; choose the agents with constraints"
	p.forbid(s.Instances != nil, "instances", everywhere)
	p.forbid(len(s.Prefer) > 0, "prefer", everywhere)
	p.forbid(len(s.Limits) > 0, "limits", everywhere)
	p.forbid(s.Spread != "", "spread", everywhere)
	p.forbid(len(s.MinShare) > 0, "min_share", everywhere)
	p.forbid(len(s.Near) > 0, "near", everywhere)
	p.forbid(len(s.Apart) > 0, "apart", everywhere)
	p.forbid(s.Availability != nil, "availability",
		"with per_agent, instances never move; limit deploys with update.max_unavailable")
	p.forbid(s.Unreachable != nil && s.Unreachable.Never, "unreachable.never",
		"with per_agent, no instance is replaced on another agent; to wait longer, set unreachable.replace_after")
	if u := s.Update; u != nil {
		p.forbid(u.Strategy == StrategyBlueGreen, "update.strategy",
			"with per_agent, there is no second set; to start new tasks before old ones stop, set update.surge")
		if u.MaxUnavailable == "0" && u.Surge == "" && !u.StopFirst {
			p.add("update.max_unavailable", "0", "is 0, but with per_agent an old task stops before its new one "+
				"starts: to run them side by side, set update.surge")
		}
	}
}
