package httpapi

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/buildname"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/query/attention"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/verify/resolve"
)

// buildsOf returns the builds of a job. They are cached with its facts, but only on demand: metrics need none.
func (s *handlerDeps) buildsOf(v *engine.View, r *record.Job, f *attention.Facts) *attention.Builds {
	if cached := f.Builds.Load(); cached != nil {
		return cached
	}
	out, tasks := new(attention.Builds), placedByDeploy(v, r)
	numbers := append(slices.Sorted(maps.Keys(tasks)), r.Deploy)
	for _, number := range slices.Backward(numbers) {
		build := s.buildOf(v, v.Deploy(r.Key, number))
		name := cmp.Or(build.Name, fmt.Sprintf("deploy %d", number))
		i := slices.IndexFunc(out.List, func(b api.Build) bool { return b.Name == name })
		if i < 0 {
			i = len(out.List)
			out.List = append(out.List, api.Build{Name: name, Deploy: number})
		}
		out.List[i].Tasks += tasks[number]
		delete(tasks, number) // the current deploy may come twice
		out.Terms = append(out.Terms, build.Terms...)
	}
	slices.Sort(out.Terms)
	out.Terms = slices.Compact(out.Terms)
	if len(out.Terms) == 0 {
		out.List = nil
	}
	f.Builds.Store(out)
	return out
}

// placedByDeploy counts a job's tasks on agents. Those that the current deploy need not replace count as its own.
func placedByDeploy(v *engine.View, r *record.Job) map[uint32]int {
	counts := map[uint32]int{}
	v.JobTasks(r.Key, "", func(t *record.Task) bool {
		if !t.State.Terminal() && t.Agent != "" && !t.IsPresumedLost() {
			counts[t.Deploy]++
		}
		return true
	})
	current := service.VersionOf(v, r.Key, r.Deploy)
	for deploy, n := range maps.Clone(counts) {
		if deploy != r.Deploy && service.VersionOf(v, r.Key, deploy) == current {
			counts[r.Deploy] += n
			delete(counts, deploy)
		}
	}
	return counts
}

// buildOf returns the build of a deploy, which may be nil.
func (s *handlerDeps) buildOf(v *engine.View, d *record.Deploy) buildname.Build {
	p := s.specs.Get(d)
	if p == nil {
		return buildname.Build{}
	}
	build := p.Build()
	for _, signature := range resolve.Signatures(d) {
		build = build.With(signature.Commit)
	}
	origin := originOf(v, d)
	return build.With(buildname.CommitOf(origin.GetLinks(), origin.GetMessage()))
}

// originOf returns the deploy that brought the spec of d, or nil if it is no longer kept. The notes of a rollback or
// bounce are not about the code.
func originOf(v *engine.View, d *record.Deploy) (origin *record.Deploy) {
	if d.Of == 0 {
		return d
	}
	v.Deploys(d.Job, func(other *record.Deploy) bool {
		isSource := other.Of == 0 && other.Digest == d.Digest && other.Number <= d.Of
		if isSource && other.Number > origin.GetNumber() {
			origin = other
		}
		return true
	})
	return origin
}
