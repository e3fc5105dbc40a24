package compose

import (
	"cmp"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

// runsToCompletion reports whether a service is meant to exit, as one that migrates a database is.
func (p *project) runsToCompletion(c types.ServiceConfig) bool {
	for _, other := range p.Services {
		if other.DependsOn[c.Name].Condition == types.ServiceConditionCompletedSuccessfully {
			return true
		}
	}
	return c.Deploy != nil && (c.Deploy.Mode == "replicated-job" || c.Deploy.Mode == "global-job")
}

// addDependencies translates depends_on, in which Compose allows no cycles.
func addDependencies(services []*service) {
	for _, s := range services {
		if s.Spec.Kind == api.KindBatch {
			s.AddNote(migrate.Decide, "kind",
				"becomes a batch job, which a deploy does not start: use `perigee run %s`",
				s.Spec.Job)
		}
		for _, other := range services {
			if dependency, ok := s.config.DependsOn[other.From]; ok {
				s.dependOn(other, dependency.Condition)
			}
		}
	}
}

func (s *service) dependOn(other *service, condition string) {
	s.needs = append(s.needs, other)
	if other.Spec.Kind != api.KindService {
		s.AddNote(migrate.Decide, "depends_on", "nothing waits for %s: run `perigee run %s` before you deploy this "+
			"job, or move its command to `update.before`", other.From, other.Spec.Job)
		return
	}
	s.AddNote(migrate.Changed, "depends_on", orderDetail)
	if condition == types.ServiceConditionHealthy && other.config.HealthCheck == nil && !other.Spec.Ready.HasCheck() {
		other.Spec.Ready = other.Spec.Ready.WithCheck(&api.Health{Image: true})
		other.AddNote(migrate.Changed, "healthcheck", "the image's HEALTHCHECK becomes `ready`, since %s waits for it",
			s.From)
	}
}

// reaches reports whether s is other, or needs it, directly or not.
func (s *service) reaches(other *service, seen map[*service]bool) bool {
	if seen[s] {
		return false
	}
	seen[s] = true
	return s == other || slices.ContainsFunc(s.needs, func(next *service) bool { return next.reaches(other, seen) })
}

// sortForDeploy ranks services after those that they need. Without any dependencies, they get no ranks.
func sortForDeploy(services []*service) {
	var rank func(s *service) int
	rank = func(s *service) int {
		if s.Rank == 0 {
			s.Rank = 1
			for _, other := range s.needs {
				s.Rank = max(s.Rank, rank(other)+1)
			}
		}
		return s.Rank
	}
	if slices.ContainsFunc(services, func(s *service) bool { return len(s.needs) > 0 }) {
		slices.SortStableFunc(services, func(a, b *service) int { return cmp.Compare(rank(a), rank(b)) })
	}
}
