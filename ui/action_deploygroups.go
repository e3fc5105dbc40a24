package ui

import (
	"net/url"
)

func (s *Server) addDeploygroupsActions() {
	s.addActions(deployGroupRoute, &action{name: "cancel", operation: "cancel-deploy-group", danger: true,
		label:   "Cancel and roll back",
		explain: "Ends the group. Jobs that it has deployed are rolled back, and those that it has created are removed.",
		fields:  func(*visit) ([]field, error) { return []field{reasonField()}, nil },
		do: func(v *visit, form url.Values) (string, string, error) {
			_, err := v.CancelGroup(v.ctx(), v.arg("group"), form.Get("reason"), writeOptions())
			return "The group is being cancelled.", "", err
		}})
}

// selectedJobs returns the jobs of the deploy group in the path, or else those in the query.
func (v *visit) selectedJobs() (jobs []string) {
	if v.arg("group") == "" {
		return v.r.URL.Query()["job"]
	}
	if g, err := v.Group(v.ctx(), v.arg("group")); err == nil { // otherwise, the action fails too
		for _, m := range g.Members {
			jobs = append(jobs, m.Job)
		}
	}
	return jobs
}
