package admit

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// listableServices checks the services that files name. One of the job's own team need not exist, so that two services
// can name each other. A service that the job names already passes, so that another team cannot block its deploys: the
// file is empty for as long as that team does not admit it.
func listableServices(c *checker, u *Unit) (fields []api.ProblemField) {
	if u.isBefore {
		return nil
	}
	for _, path := range u.Spec.EndpointFiles() {
		f := u.Spec.Files[path].Endpoints
		if !c.mayList(u, f.Service) {
			at := strict.Join("files", path) + ".endpoints.service"
			fields = append(fields, problem(at, f.Service, "%s", f.NotAdmitted(u.Spec.Job))...)
		}
	}
	return fields
}

// mayList reports whether a new spec may name a service, which reveals where that runs.
func (c *checker) mayList(u *Unit, service string) bool {
	isOwnTeams := api.JobKey(service).Team() == api.JobKey(u.Spec.Job).Team()
	if isOwnTeams && c.Caller.Sees(service) {
		return true
	}
	if other := c.specOf(service); other != nil && other.Kind == api.KindService && other.NamesDependent(u.Spec.Job) {
		return true
	}
	if current := c.current(u); current != nil {
		for _, f := range current.Files {
			if f.Endpoints != nil && f.Endpoints.Service == service {
				return true
			}
		}
	}
	return false
}

// EndpointWarnings returns why files of some jobs that are deployed together would list no endpoints, by job.
func EndpointWarnings(cluster Cluster, jobs []*Job, beside []*Unit) [][]string {
	c := &checker{cluster: cluster}
	c.Beside = append(c.Beside, beside...)
	for _, job := range jobs {
		c.Beside = append(c.Beside, job.Root())
	}
	warnings := make([][]string, len(jobs))
	for i, job := range jobs {
		for _, u := range job.Units() {
			warnings[i] = append(warnings[i], u.Spec.EndpointProblems(c.specOf)...)
		}
	}
	return warnings
}
