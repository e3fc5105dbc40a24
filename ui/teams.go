package ui

import (
	"cmp"
	"net/http"
	"strconv"

	"github.com/perigee-sched/perigee/api"
)

const teamRoute = "/ui/teams/{team}"

// teamsPage shows the quotas of all teams, or the quota and the past usage of one.
type teamsPage struct {
	Quotas []api.Quota
	Team   string
	Totals *teamTotals
	Health []healthCount // of the team's jobs
}

// healthCount is the number of jobs that have a health.
type healthCount struct {
	Health api.JobHealth
	Jobs   int
}

// healthCounts returns the counts of a summary, the most severe first.
func healthCounts(s *api.Summary) (all []healthCount) {
	for _, h := range api.JobHealths() {
		if n := s.Health[h]; n > 0 {
			all = append(all, healthCount{h, n})
		}
	}
	return all
}

// teamUsage is a team's usage of its quota, in or outside production.
type teamUsage struct {
	Stages  string
	Amounts []amount
}

// amount is the usage of one resource. Limit and Share are zero without a limit.
type amount struct {
	Name, Used, Limit string
	Share             float64
}

// quotaUsage returns the usage of a quota, production first.
func quotaUsage(q api.Quota) []teamUsage {
	return []teamUsage{
		{"production", amountsOf(q.ProductionUsed, q.ProductionPorts, q.Production)},
		{"others", amountsOf(q.OtherUsed, q.OtherPorts, q.Other)},
	}
}

func amountsOf(used api.Resources, ports int, limits *api.Allowance) []amount {
	l := cmp.Or(limits, &api.Allowance{})
	return []amount{amountOf("CPUs", used.CPUs, l.CPUs, formatCPUs),
		amountOf("Memory", used.Memory, l.Memory, formatBytes),
		amountOf("Disk", used.Disk, l.Disk, formatBytes), amountOf("GPUs", used.GPUs, l.GPUs, strconv.Itoa),
		amountOf("Ports", ports, l.Ports, strconv.Itoa)}
}

func amountOf[T int | float64 | api.Bytes](name string, used T, limit *T, text func(T) string) amount {
	a := amount{Name: name, Used: text(used)}
	if limit != nil {
		a.Limit = text(*limit)
		a.Share = 1
		if *limit > 0 {
			a.Share = min(1, float64(used)/float64(*limit))
		}
	}
	return a
}

func (s *Server) addTeamPages() {
	s.addPage("/ui/teams", "teams", func(v *visit) (string, any, error) {
		all, err := v.Quotas(v.ctx())
		return "Teams", &teamsPage{Quotas: all}, err
	})
	s.addPage(teamRoute, "teams", func(v *visit) (string, any, error) {
		p := &teamsPage{Team: v.arg("team")}
		p.Totals, _ = v.loadTeamTotals() // the page shows the problem
		if summary, err := optional(v, v.TeamSummary, p.Team); err == nil {
			p.Health = healthCounts(summary)
		}
		q, err := v.Quota(v.ctx(), p.Team)
		switch {
		case err == nil:
			p.Quotas = []api.Quota{*q}
		case !isNotFound(err) || p.Totals.UsageTotals == nil || len(p.Totals.Items) == 0: // removed jobs count too
			return "", nil, err
		}
		return "Team " + p.Team, p, nil
	})
	s.router.HandleFunc(teamRoute+"/usage.csv", s.serveUsageCSV).Methods(http.MethodGet)
}
