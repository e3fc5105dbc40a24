package httpapi

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// clusterProblems returns the problems that belong to no job, repository or deploy group.
func (s *common) clusterProblems(v *engine.View) []api.Attention {
	return slices.Concat(s.issuerProblems(v), suspectProblems(v))
}

func suspectProblems(v *engine.View) (all []api.Attention) {
	for a := range v.Agents {
		if s := a.Suspicion; s != nil {
			all = append(all, api.Attention{Reason: api.AttentionAgentSuspect, Agent: a.Id, Host: a.Host,
				At:      record.OptionalTime(s.Since),
				Message: fmt.Sprintf("%s may be broken, and is a last resort: %s", a.Host, s.Evidence)})
		}
	}
	return all
}
