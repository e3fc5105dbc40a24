package ui

import (
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// nowPage is an overview for the person on call.
type nowPage struct {
	Impacts     []api.Impact
	Counts      []api.ImpactCount
	Omitted     int // impacts that are counted, but not listed
	Jobs        int
	Deploying   []api.Job
	Pending     []api.JobPending
	Barred      []api.Agent // agents that get no new tasks, although they are not held
	Held        holdCounts  // frozen and drained agents
	Works       []api.HeldWork
	Quarantines []api.Quarantine
	Agents      int
	Leader      *api.Scheduler
	Down        []api.Scheduler // unreachable schedulers
	Recent      []api.Deploy    // deploys that ended within the last hour
}

// Well reports whether nothing needs attention.
func (n *nowPage) Well() bool {
	return len(n.Impacts)+len(n.Pending)+len(n.Barred)+len(n.Down)+len(n.Works)+len(n.Quarantines) == 0 &&
		n.Leader != nil && n.Leader.SlowMaster == ""
}

func (n *nowPage) setImpacts(s *api.Summary) {
	n.Impacts, n.Counts, n.Omitted = s.Impacts, s.ImpactCounts, -len(s.Impacts)
	for _, c := range s.ImpactCounts {
		n.Omitted += c.Total
	}
	for _, count := range s.Jobs {
		n.Jobs += count
	}
}

// Unlisted returns the jobs with pending tasks that are not listed as outages.
func (n *nowPage) Unlisted() []api.JobPending {
	return slices.DeleteFunc(slices.Clone(n.Pending), func(p api.JobPending) bool {
		return slices.ContainsFunc(n.Impacts, func(i api.Impact) bool {
			return i.Cause.Job == p.Job && i.Level.IsOutage()
		})
	})
}

func (s *Server) addNowPages() {
	s.addPage("/ui", "now", func(v *visit) (string, any, error) {
		n := &nowPage{}
		ctx := v.ctx()
		deploying, err := v.Jobs(ctx, client.JobFilter{State: "deploying", Workflow: "none", Limit: 50})
		if err != nil {
			return "", nil, err
		}
		n.Deploying = deploying.Items
		n.Pending, err = v.Pending(ctx, "")
		if err != nil {
			return "", nil, err
		}
		summary, err := v.Summary(ctx, "")
		if err != nil {
			return "", nil, err
		}
		n.Agents, n.Works, n.Quarantines = summary.Agents.Total, summary.Holds, summary.Quarantines
		n.setImpacts(summary)
		if summary.Agents.Inactive+summary.Agents.Barred > 0 {
			agents, err := v.Agents(ctx)
			if err != nil {
				return "", nil, err
			}
			for _, a := range agents {
				if a.Hold != nil {
					n.Held.add(&a)
				} else if a.Barred != "" {
					n.Barred = append(n.Barred, a)
				}
			}
		}
		schedulers, err := v.Schedulers(ctx)
		if err != nil {
			return "", nil, err
		}
		for i, sch := range schedulers {
			if sch.Unreachable != "" {
				n.Down = append(n.Down, sch)
			} else if sch.Role == api.RoleLeader {
				n.Leader = &schedulers[i]
			}
		}
		lastHour := api.HistoryFilter{From: s.Now().Add(-time.Hour), Workflow: "none", Limit: 20}
		recent, err := optional(v, v.PastDeploys, lastHour)
		if err == nil { // there may be no history
			n.Recent = recent.Items
		}
		return "Now", n, nil
	})
	s.addActions("/ui", holdWorkAction(), resumeWorkAction(), releaseQuarantineAction())
}
