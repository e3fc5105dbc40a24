package ui

import (
	"context"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// nowPage is an overview for the person on call.
type nowPage struct {
	Team        string   // the only team that the page covers; "" for all
	Teams       []string // to choose from
	Impacts     []api.Impact
	Counts      []api.ImpactCount
	Omitted     int // impacts that are counted, but not listed
	Jobs        int
	Waiting     list[api.Deploy] // for a person
	Deploying   list[api.Job]
	Pending     []api.JobPending
	Barred      []api.Agent // agents that get no new tasks, although they are not held
	Held        holdCounts  // frozen and drained agents
	Works       []api.HeldWork
	Quarantines []api.Quarantine
	Agents      int
	Leader      *api.Scheduler
	Down        []api.Scheduler  // unreachable schedulers
	Recent      list[api.Deploy] // deploys that ended within the last hour
}

// Well reports whether nothing needs attention.
func (n *nowPage) Well() bool {
	return len(n.Impacts)+len(n.Pending)+len(n.Barred)+len(n.Down)+len(n.Works)+len(n.Quarantines) == 0 &&
		n.Waiting.IsEmpty() && n.Leader != nil && n.Leader.SlowMaster == ""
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

func (n *nowPage) setWaiting(s *api.Summary) {
	n.Waiting.Listed = s.Deploys[:min(s.DeploysWaiting, len(s.Deploys))] // those come first
	omitted := s.DeploysWaiting - len(n.Waiting.Listed)
	n.Waiting.listEnd = leftOut(omitted, "more deploy", "more deploys", "Deploys in progress has them.")
	n.Waiting.total = s.DeploysWaiting
}

// ImpactsEnd returns the end of the list of impacts.
func (n *nowPage) ImpactsEnd() listEnd {
	end := leftOut(n.Omitted, "more problem", "more problems", "")
	if n.Omitted > 0 {
		end.Links = []nextStep{{"All that need attention", jobsPath(n.Team, stateAttention)}}
	}
	return end
}

// Unlisted returns the jobs with pending tasks that are not listed as outages.
func (n *nowPage) Unlisted() []api.JobPending {
	return slices.DeleteFunc(slices.Clone(n.Pending), func(p api.JobPending) bool {
		return slices.ContainsFunc(n.Impacts, func(i api.Impact) bool {
			return i.Cause.Job == p.Job && i.Level.IsOutage()
		})
	})
}

// IsUnknownTeam reports whether the page is filtered by a team that has no jobs, as far as the visitor may see.
func (n *nowPage) IsUnknownTeam() bool { return n.Team != "" && !slices.Contains(n.Teams, n.Team) }

func (s *Server) addNowPages() {
	s.addPage("/ui", "now", func(v *visit) (string, any, error) {
		n := &nowPage{Team: v.query("team")}
		for _, load := range []func(*visit) error{n.loadSummary, n.loadPending, n.loadDeploys, n.loadSchedulers} {
			if err := load(v); err != nil {
				return "", nil, err
			}
			if n.IsUnknownTeam() {
				break
			}
		}
		return "Now", n, nil
	})
}

func (n *nowPage) loadSummary(v *visit) error {
	summary, err := v.Summary(v.ctx(), "")
	if err != nil {
		return err
	}
	for _, t := range summary.Teams {
		n.Teams = append(n.Teams, t.Team)
	}
	if n.IsUnknownTeam() {
		return nil
	}
	if n.Team != "" {
		if summary, err = v.TeamSummary(v.ctx(), n.Team); err != nil {
			return err
		}
	}
	n.Agents, n.Works, n.Quarantines = summary.Agents.Total, summary.Holds, summary.Quarantines
	n.setImpacts(summary)
	n.setWaiting(summary)
	if n.Team == "" && summary.Agents.Inactive+summary.Agents.Barred > 0 {
		return n.loadAgents(v)
	}
	return nil
}

func (n *nowPage) loadAgents(v *visit) error {
	agents, err := v.Agents(v.ctx())
	for _, a := range agents {
		if a.Hold != nil {
			n.Held.add(&a)
		} else if a.Barred != "" {
			n.Barred = append(n.Barred, a)
		}
	}
	return err
}

func (n *nowPage) loadPending(v *visit) error {
	pending, err := v.Pending(v.ctx(), "")
	n.Pending = slices.DeleteFunc(pending, func(p api.JobPending) bool {
		return n.Team != "" && api.JobKey(p.Job).Team() != n.Team
	})
	return err
}

// deploysPerPage is the length of each list of deploys on the page.
const deploysPerPage = 25

func (n *nowPage) loadDeploys(v *visit) (err error) {
	deploying := v.jobReader(client.JobFilter{Team: n.Team, State: "deploying", Workflow: "none"})
	n.Deploying, err = readPage(v, "deploying", deploysPerPage, filtered(deploying, func(j api.Job) bool {
		return !slices.ContainsFunc(n.Waiting.Listed, func(d api.Deploy) bool { return d.Job == j.Job })
	}))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(v.ctx(), optionalTimeout)
	defer cancel()
	readRecent := func(cursor string, limit int) (*api.Page[api.Deploy], error) {
		page, err := v.PastDeploys(ctx, api.HistoryFilter{
			Team: n.Team, From: v.ui.Now().Add(-time.Hour), Workflow: "none", Cursor: cursor, Limit: limit,
		})
		if err != nil {
			return endWithoutHistory[api.Deploy](err)
		}
		return withoutExtent(page, nil)
	}
	n.Recent, err = readPage(v, "deployed", deploysPerPage, readRecent)
	if err != nil { // the person on call needs the rest of the page
		n.Recent.lacksHistory(problemText(err))
	}
	return nil
}

func (n *nowPage) loadSchedulers(v *visit) error {
	schedulers, err := v.Schedulers(v.ctx())
	for i, s := range schedulers {
		switch {
		case s.Unreachable == "" && s.Role == api.RoleLeader:
			n.Leader = &schedulers[i]
		case s.Unreachable != "" && n.Team == "":
			n.Down = append(n.Down, s)
		}
	}
	return err
}
