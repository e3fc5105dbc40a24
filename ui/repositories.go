package ui

import (
	"github.com/perigee-sched/perigee/api"
)

const repositoryRoute = "/ui/repositories/{repository}"

// jobSource has the repositories that deploy a job, each with only that job.
type jobSource struct {
	Repositories []api.Repository
	Error        string // why they are unknown; the rest of the page does not need them
}

func loadJobSource(v *visit) jobSource {
	repositories, err := v.JobSources(v.ctx(), v.job())
	if err != nil {
		return jobSource{Error: problemText(err)}
	}
	return jobSource{Repositories: repositories}
}

func (s *Server) addRepositoryPages() {
	s.addPage("/ui/repositories", "repositories", func(v *visit) (string, any, error) {
		all, err := readAll(func(string, int) (*api.Page[api.Repository], error) { return v.Repositories(v.ctx()) })
		return "Repositories", all, err
	})
	s.addPage(repositoryRoute, "repository", func(v *visit) (string, any, error) {
		r, err := v.Repository(v.ctx(), v.arg("repository"))
		if err != nil {
			return "", nil, err
		}
		return r.Name, r, nil
	})
}
