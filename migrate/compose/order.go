package compose

import (
	"cmp"
	"maps"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

// oneOffServices returns the services that are meant to exit, as one that migrates a database is.
func (p *project) oneOffServices() map[string]bool {
	names := map[string]bool{}
	for _, c := range p.Services {
		if c.Deploy != nil && (c.Deploy.Mode == "replicated-job" || c.Deploy.Mode == "global-job") {
			names[c.Name] = true
		}
		for name, dependency := range c.DependsOn {
			if dependency.Condition == types.ServiceConditionCompletedSuccessfully {
				names[name] = true
			}
		}
	}
	return names
}

// addDependencies translates depends_on, in which Compose allows no cycles.
func addDependencies(services []*service) {
	byName := map[string]*service{}
	for _, s := range services {
		byName[s.From] = s
	}
	for _, s := range services {
		if s.Spec.Kind == api.KindBatch {
			s.AddNote(migrate.Decide, "kind",
				"becomes a batch job, which a deploy does not start: use `perigee run %s`",
				s.Spec.Job)
		}
		for _, name := range slices.Sorted(maps.Keys(s.config.DependsOn)) {
			if other := byName[name]; other != nil {
				s.dependOn(other, s.config.DependsOn[name].Condition)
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

// sortForDeploy ranks services after those that they need, and after servers with hidden callers. Without any
// dependencies, they get no ranks.
func sortForDeploy(services []*service) {
	serversGoFirst := slices.ContainsFunc(services, func(s *service) bool { return s.hasHiddenCallers })
	var rank func(s *service) int
	rank = func(s *service) int {
		if s.Rank == 0 {
			s.Rank = 1
			if serversGoFirst && !s.isKnownServer() {
				s.Rank = 2
			}
			for _, other := range s.needs {
				s.Rank = max(s.Rank, rank(other)+1)
			}
		}
		return s.Rank
	}
	if serversGoFirst || slices.ContainsFunc(services, func(s *service) bool { return len(s.needs) > 0 }) {
		slices.SortStableFunc(services, func(a, b *service) int { return cmp.Compare(rank(a), rank(b)) })
	}
}
