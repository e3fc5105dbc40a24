package ui

import (
	"fmt"
	"net/url"
	"strconv"

	"github.com/perigee-sched/perigee/api"
)

func (s *Server) addQuotasActions() {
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
