package ui

import (
	"cmp"
	"math"
	"net/url"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

func (s *Server) addQuotaActions() {
	s.addActions(teamRoute, setQuotaAction(),
		&action{name: "remove-quota", operation: "remove-quota", label: "Remove quota", danger: true,
			explain: "The team's usage becomes unlimited.", basis: quotaBasis,
			do: func(v *visit, in submission) (result, error) {
				_, err := v.RemoveQuota(v.ctx(), v.arg("team"), in.options())
				return result{text: "Removed the quota of team " + v.arg("team") + ".", next: "/ui/teams"}, err
			}})
	s.addActions("/ui/teams", setQuotaAction())
}

// quotaTeam returns the team in the path, or else the one in the form.
func quotaTeam(v *visit, values url.Values) string {
	return cmp.Or(v.arg("team"), formName(values, "team"))
}

func quotaBasis(v *visit, values url.Values) (subject, error) {
	s := subject{settings: url.Values{"production": {""}, "other": {""}, "weight": {"1"}}}
	team := quotaTeam(v, values)
	if team == "" {
		return s, nil
	}
	s.Name = "the quota of team " + team
	q, err := v.Quota(v.ctx(), team)
	if isNew(err) || err == nil && q.At == nil { // a team with jobs has usage, even without a quota
		return s, nil
	}
	if err != nil {
		return subject{}, err
	}
	weight := strconv.FormatFloat(q.Weight, 'f', -1, 64)
	s.settings = url.Values{"production": {q.Production.String()}, "other": {q.Other.String()}, "weight": {weight}}
	s.Facts = []fact{
		{"Production", cmp.Or(q.Production.String(), "unlimited")},
		{"Other stages", cmp.Or(q.Other.String(), "unlimited")},
		{"Weight", weight},
	}
	return s, nil
}

func setQuotaAction() *action {
	return &action{name: "quota", operation: "set-quota", label: "Set quota", basis: quotaBasis,
		explain: "Running tasks are not stopped. A deploy that would exceed the quota is rejected, " +
			"and runs wait until their team uses less.",
		fields: func(v *visit) (all []field, err error) {
			if v.arg("team") == "" {
				all = append(all, field{Name: "team", Label: "Team", Required: true})
			}
			return append(all,
				field{Name: "production", Label: "Production",
					Help: "Write it as cpus=40,memory=200GiB,disk=1TiB,gpus=4. Omitted resources are unlimited."},
				field{Name: "other", Label: "Other stages"},
				field{Name: "weight", Label: "Weight", Required: true,
					Help: "With 2, the team gets twice as many places while several teams wait."}), nil
		},
		do: func(v *visit, in submission) (result, error) {
			r, err := quotaRequest(in.Values)
			if err != nil {
				return result{}, err
			}
			team := quotaTeam(v, in.Values)
			if team == "" || strings.Contains(team, "/") {
				return result{}, fieldError{"team", "enter the name of a team, such as shop"}
			}
			_, err = v.SetQuota(v.ctx(), team, r, in.options())
			return result{text: "Set the quota of team " + team + ".", next: "/ui/teams"}, err
		}}
}

func quotaRequest(values url.Values) (r api.QuotaRequest, err error) {
	r.Production, err = api.ParseAllowance(values.Get("production"))
	if err != nil {
		return r, fieldError{"production", err.Error()}
	}
	r.Other, err = api.ParseAllowance(values.Get("other"))
	if err != nil {
		return r, fieldError{"other", err.Error()}
	}
	r.Weight, err = strconv.ParseFloat(strings.TrimSpace(values.Get("weight")), 64)
	if isPositive := r.Weight > 0 && !math.IsInf(r.Weight, 1); err != nil || !isPositive { // the API reads 0 as 1
		return r, fieldError{"weight", "enter a number above 0, such as 1 or 0.5"}
	}
	return r, nil
}
