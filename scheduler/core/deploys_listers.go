package core

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

// listerWarnings returns a warning about the jobs whose files would lose a service's endpoints with its new spec, or by
// its removal if spec is nil. It names only jobs that the caller may see.
func (s *state) listerWarnings(j *job, spec *api.Spec) []string {
	var offeredMore []*api.Spec
	for _, d := range j.deploys {
		if old := d.class.spec; len(old.Ports) > 0 && !offersAsMuch(spec, old) {
			offeredMore = append(offeredMore, old)
		}
	}
	if len(offeredMore) == 0 {
		return nil
	}
	var names []string
	for key, other := range s.jobByKey {
		if other == j || other.rec.Removing {
			continue
		}
		for _, file := range other.target().class.spec.Files {
			f := file.Endpoints
			listed := func(service *api.Spec) bool { return f.Problem(key, service) == "" }
			if f != nil && f.Service == j.rec.Key && !listed(spec) && slices.ContainsFunc(offeredMore, listed) {
				names = append(names, s.caller.Name(key))
			}
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return []string{"the files of " + english.List(slices.Compact(names), maxBreakageWarnings) +
		" no longer list this service's endpoints: change those jobs first, or keep its ports and dependents"}
}

// offersAsMuch reports whether a spec, which may be nil, has the ports and dependents of an older one.
func offersAsMuch(spec, old *api.Spec) bool {
	hasAll := func(list, wanted []string) bool {
		return !slices.ContainsFunc(wanted, func(item string) bool { return !slices.Contains(list, item) })
	}
	return spec != nil && hasAll(spec.Ports, old.Ports) && hasAll(spec.Dependents, old.Dependents)
}
