package ui

import (
	"path"

	"github.com/perigee-sched/perigee/api"
)

// outcomePage shows whether a change that needed no deploy has worked. It is live, so it is the web interface's wait.
type outcomePage struct {
	*api.Outcome
	Job *api.Job
}

// outcomePath returns the page that shows the outcome of a change: that of its deploy, if it has one.
func outcomePath(job string, o api.Outcome) string {
	if o.Deploy != 0 {
		return pathOf("ui/jobs", job, "deploys", o.Deploy)
	}
	return pathOf("ui/jobs", job, "outcomes", path.Base(o.URL))
}

func (s *Server) addOutcomePage() {
	s.addPage(jobRoute+"/outcomes/{outcome}", "outcome", func(v *visit) (string, any, error) {
		j, err := v.Job(v.ctx(), v.job())
		if err != nil {
			return "", nil, err
		}
		o, err := v.Outcome(v.ctx(), pathOf("v1/jobs", v.job(), "outcomes", v.arg("outcome")), 0)
		return "Change of " + v.job(), &outcomePage{Outcome: o, Job: j}, err
	})
}
