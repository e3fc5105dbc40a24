package ui

import (
	"net/url"
)

func (s *Server) addRepositoriesActions() {
	s.addActions(repositoryRoute, &action{name: "check", operation: "check-repository", label: "Check now",
		explain: "Fetches the newest commit and deploys it.",
		do: func(v *visit, _ url.Values) (string, string, error) {
			r, err := v.CheckRepository(v.ctx(), v.arg("repository"))
			if err != nil {
				return "", "", err
			}
			return "Checked " + r.Name + ": " + string(r.State) + ".", "", nil
		}})
}
