package admit

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// DeployOrder returns the members of a group in the order of their deploys. That is the given order, except that a job
// moves ahead of a workflow that is not valid without it: each member is checked again at its turn. cycles has the
// problems of the workflows for which no order works.
func DeployOrder(c Cluster, jobs []*Job) (ordered []*Job, cycles map[*Job][]api.ProblemField) {
	cycles, visited := map[*Job][]api.ProblemField{}, map[*Job]bool{}
	var visit func(*Job)
	visit = func(j *Job) {
		if visited[j] {
			return
		}
		visited[j] = true
		alone := &checker{Request: Request{Job: j}, cluster: c}
		for _, f := range append(awaitableJobs(alone, j.Root()), runnableJobs(alone, j.Root())...) {
			i := slices.IndexFunc(jobs, func(other *Job) bool { return f.Value == other.Key() })
			if i < 0 {
				continue
			}
			visit(jobs[i])
			if !slices.Contains(ordered, jobs[i]) {
				f.Message = jobs[i].Key() + " and this workflow need each other: deploy one without the other first"
				cycles[j] = append(cycles[j], f)
			}
		}
		ordered = append(ordered, j)
	}
	for _, j := range jobs {
		visit(j)
	}
	return ordered, cycles
}
