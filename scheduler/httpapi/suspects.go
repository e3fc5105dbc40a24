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

// sharedHost returns the host of a job's failed tasks, or "" unless there are several, and all on that host.
func sharedHost(v *engine.View, job string, deploy uint32) (host string) {
	failures := map[string]int{}
	v.JobTasks(job, "", func(t *record.Task) bool {
		if t.Deploy == deploy && t.Fault != record.Fault_FAULT_UNSPECIFIED {
			host = t.Host
			failures[host]++
		}
		return len(failures) <= 1
	})
	if len(failures) > 1 || failures[host] < 2 {
		return ""
	}
	return host
}
