package ui

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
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
	s.router.HandleFunc(teamRoute+"/usage.csv", s.serveTeamCSV).Methods(http.MethodGet)
	team := func(v *visit, _ url.Values) string { return v.arg("team") }
	teamFromForm := func(_ *visit, form url.Values) string { return form.Get("team") }
	s.addActions(teamRoute, setQuotaAction(team),
		&action{name: "remove-quota", operation: "remove-quota", label: "Remove quota", danger: true,
			explain: "The team's usage becomes unlimited.",
			do: func(v *visit, _ url.Values) (string, string, error) {
				_, err := v.RemoveQuota(v.ctx(), v.arg("team"), writeOptions())
				return fmt.Sprintf("Team %s no longer has a quota.", v.arg("team")), "/ui/teams", err
			}})
	s.addActions("/ui/teams", setQuotaAction(teamFromForm))
}

// setQuotaAction returns the action that sets a quota. The team comes from the request's path or from the form.
func setQuotaAction(team func(*visit, url.Values) string) *action {
	return &action{name: "quota", operation: "set-quota", label: "Set quota", basis: fieldsBasis,
		explain: "Running tasks are not stopped. A deploy that would exceed the quota is rejected, " +
			"and runs wait until their team uses less.",
		fields: func(v *visit) ([]field, error) {
			q := &api.Quota{Weight: 1}
			var all []field
			if name := v.arg("team"); name == "" {
				all = append(all, field{Name: "team", Label: "Team", Required: true})
			} else if found, err := v.Quota(v.ctx(), name); err == nil {
				q = found
			}
			return append(all,
				field{
					Name:  "production",
					Label: "Production",
					Value: q.Production.String(),
					Help:  "Write it as cpus=40,memory=200GiB,disk=1TiB,gpus=4. Omitted resources are unlimited.",
				},
				field{Name: "other", Label: "Other stages", Value: q.Other.String()},
				field{
					Name:  "weight",
					Label: "Weight",
					Value: strconv.FormatFloat(q.Weight, 'f', -1, 64),
					Help:  "With 2, the team gets twice as many places while several teams wait.",
				}), nil
		},
		do: func(v *visit, form url.Values) (string, string, error) {
			var r api.QuotaRequest
			var err error
			r.Production, err = api.ParseAllowance(form.Get("production"))
			if err != nil {
				return "", "", err
			}
			r.Other, err = api.ParseAllowance(form.Get("other"))
			if err != nil {
				return "", "", err
			}
			if text := form.Get("weight"); text != "" {
				r.Weight, err = strconv.ParseFloat(text, 64)
				if err != nil {
					return "", "", fmt.Errorf("the weight %q is not a number", text)
				}
			}
			name := team(v, form)
			_, err = v.SetQuota(v.ctx(), name, r, writeOptions())
			return fmt.Sprintf("The quota of team %s is set.", name), "/ui/teams", err
		}}
}
