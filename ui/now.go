package ui

import (
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// nowPage is an overview for the person on call.
type nowPage struct {
	Attention   []api.Attention
	Omitted     int // problems that Attention leaves out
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
	return len(n.Attention)+len(n.Pending)+len(n.Barred)+len(n.Down)+len(n.Works)+len(n.Quarantines) == 0 &&
		n.Leader != nil && n.Leader.SlowMaster == ""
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
		n.Attention, n.Omitted = withoutQuarantines(summary.Attention), summary.AttentionOmitted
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
