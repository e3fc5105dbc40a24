package ui

import "net/url"

func (s *Server) addRepositoryActions() {
	s.addActions(repositoryRoute, &action{name: "check", operation: "check-repository", label: "Check now",
		explain: "Fetches the newest commit and deploys it.",
		basis: func(v *visit, _ url.Values) (subject, error) {
			r, err := v.Repository(v.ctx(), v.arg("repository"))
			if err != nil {
				return subject{}, err
			}
			return subject{Name: "repository " + r.Name, Facts: []fact{{"URL", r.URL}, {"Ref", r.Ref}}}, nil
		},
		do: func(v *visit, _ submission) (result, error) {
			r, err := v.CheckRepository(v.ctx(), v.arg("repository"))
			if err != nil {
				return result{}, err
			}
			return result{text: "Checked " + r.Name + "."}, nil
		}})
}
