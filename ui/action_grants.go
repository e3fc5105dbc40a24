package ui

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

func (s *Server) addGrantActions() {
	s.addActions(identityRoute, grantJobAction(), removeJobGrantAction())
}

// grantBasis is the basis of an action on a job's role in a team. It has no facts if there is none.
func (v *visit) grantBasis(job, team string) (subject, error) {
	if job == "" {
		return subject{}, nil
	}
	s := subject{Name: "the role of " + job + " in " + team}
	grants, err := v.JobGrants(v.ctx(), job)
	if isNew(err) {
		return s, nil
	}
	for _, g := range grants {
		if g.Job == job && g.Team == team {
			s.Facts = []fact{{"Role", g.Role}, {"Stages", describeStages(g.Stages)}, {"Granted by", g.CreatedBy}}
		}
	}
	return s, err
}

func describeStages(stages []string) string { return cmp.Or(strings.Join(stages, ", "), "all stages") }

func stagesField() field {
	return field{Name: "stages", Label: "Stages", Help: "Separated by commas. Leave it empty for all."}
}

func grantJobAction() *action {
	return &action{name: "grant", operation: "grant-job", label: "Grant a role",
		explain: "The job's live tasks get the role in Perigee's API. Everyone who may deploy the job can use it.",
		basis: func(v *visit, values url.Values) (subject, error) {
			return v.grantBasis(formName(values, "job"), formName(values, "team"))
		},
		fields: staticFields(
			field{Name: "job", Locations: []string{"path"}, Label: "Job", Required: true, Help: "As team/stage/name."},
			field{Name: "team", Label: "Team", Required: true, Help: "Where the job has the role."},
			field{Name: "role", Label: "Role", Type: "select", Options: []string{"viewer", "deployer", "operator"}},
			stagesField(),
			field{Name: "force", Label: "Force: grant more than the job's deployers have", Type: "checkbox"}),
		do: func(v *visit, in submission) (result, error) {
			job := formName(in.Values, "job")
			if strings.Count(job, "/") != 2 {
				return result{}, fieldError{"job", "write the job as team/stage/name"}
			}
			r := api.JobGrantRequest{Team: formName(in.Values, "team"), Role: in.Get("role"),
				Force: isChecked(in.Values, "force"), Stages: formList(in.Values, "stages")}
			_, err := v.GrantJob(v.ctx(), job, r, in.options())
			return result{text: "Granted the role to " + job + "."}, err
		}}
}

// removeJobGrantAction removes the role in the query parameters job and team.
func removeJobGrantAction() *action {
	return &action{name: "remove", operation: "remove-job-grant", label: "Remove", danger: true,
		explain: "The job's tasks lose the role immediately.",
		basis: func(v *visit, _ url.Values) (subject, error) {
			return v.grantBasis(v.query("job"), v.query("team"))
		},
		do: func(v *visit, in submission) (result, error) {
			_, err := v.RemoveJobGrant(v.ctx(), v.query("job"), v.query("team"), in.options())
			return result{text: "Removed " + in.subject.Name + "."}, err
		}}
}
