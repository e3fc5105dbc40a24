package ui

import (
	"net/url"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

func (s *Server) addGrantsActions() {
	s.addActions(identityRoute, grantJobAction(), removeJobGrantAction())
}

func jobGrantFields(v *visit) []field {
	return []field{
		{Name: "job", Label: "Job", Value: v.query("job"), Required: true, Help: "As team/stage/name."},
		{Name: "team", Label: "Team", Value: v.query("team"), Required: true, Help: "Where the job has the role."},
	}
}

func grantJobAction() *action {
	return &action{name: "grant", operation: "grant-job", label: "Grant a role",
		explain: "The job's live tasks get the role in Perigee's API. Everyone who may deploy the job can use it.",
		fields: func(v *visit) ([]field, error) {
			return append(jobGrantFields(v),
				field{Name: "role", Label: "Role", Type: "select", Options: []string{"viewer", "deployer", "operator"}},
				field{Name: "stages", Label: "Stages", Help: "Separated by commas; none for all."},
				field{Name: "force", Label: "Force: grant more than the job's deployers have", Type: "checkbox"}), nil
		},
		do: func(v *visit, form url.Values) (string, string, error) {
			r := api.JobGrantRequest{Team: form.Get("team"), Role: form.Get("role"), Force: form.Get("force") != "",
				Stages: strings.Fields(strings.ReplaceAll(form.Get("stages"), ",", " "))}
			_, err := v.GrantJob(v.ctx(), form.Get("job"), r, writeOptions())
			return "The role is granted to " + form.Get("job") + ".", "", err
		}}
}

func removeJobGrantAction() *action {
	return &action{name: "remove", operation: "remove-job-grant", label: "Remove", danger: true,
		explain: "The job's tasks lose the role immediately.",
		fields:  func(v *visit) ([]field, error) { return jobGrantFields(v), nil },
		do: func(v *visit, form url.Values) (string, string, error) {
			_, err := v.RemoveJobGrant(v.ctx(), form.Get("job"), form.Get("team"), writeOptions())
			return "The role of " + form.Get("job") + " is removed.", "", err
		}}
}
