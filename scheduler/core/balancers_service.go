package core

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// BalancedService describes a job's service to its load balancer. A change of owners is sent with the next request, but
// does not trigger one.
type BalancedService struct {
	api.Balancer
	Owners []string `json:"owners,omitempty"`
}

func encodeService(spec *api.Spec) []byte {
	text, _ := json.Marshal(BalancedService{Balancer: *spec.Balancer, Owners: spec.Owners})
	return text
}

// lastWorkingService returns the spec of the job's newest successful deploy with the load balancer service that has its
// instances, or nil.
func (j *job) lastWorkingService() *api.Spec {
	id := j.upstreams.service().Service
	for _, d := range slices.Backward(j.deploys) {
		spec := d.class.spec
		if d.rec.State == deploySucceeded && spec.Balancer != nil && spec.Balancer.Service == id {
			return spec
		}
	}
	return nil
}

// jobsByService returns the sorted keys of the jobs that use each load balancer service.
func (s *state) jobsByService() map[string][]string {
	all := map[string][]string{}
	for key, j := range s.jobByKey {
		if id := j.service(); id != "" {
			all[id] = append(all[id], key)
		}
	}
	for _, jobs := range all {
		slices.Sort(jobs)
	}
	return all
}

// usesService reports whether a job registers its instances with a service of the load balancer.
func (j *job) usesService(id string) bool { return j.service() == id }

// service returns the service of the load balancer with the job's instances, "" if there is none.
func (j *job) service() string {
	if b := j.target().class.spec.Balancer; b != nil {
		return b.Service
	}
	if j.upstreams != nil {
		return j.upstreams.service().Service
	}
	return ""
}

// jobsOfService returns the jobs that use a service of the load balancer, except one. Jobs of a team
// may share a service, so that a job can be renamed without a gap.
func (s *state) jobsOfService(id, except string) (jobs []*job) {
	for key, j := range s.jobByKey {
		if key != except && j.usesService(id) {
			jobs = append(jobs, j)
		}
	}
	slices.SortFunc(jobs, func(a, b *job) int { return cmp.Compare(a.rec.Key, b.rec.Key) })
	return jobs
}

// successor returns another job that continues to use j's service, or nil.
func (b *balancers) successor(j *job) *job {
	for _, other := range b.jobsOfService(j.upstreams.service().Service, j.rec.Key) {
		if !other.rec.Removing && other.target().class.spec.Balancer != nil {
			return other
		}
	}
	return nil
}
