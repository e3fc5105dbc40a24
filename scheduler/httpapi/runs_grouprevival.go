package httpapi

import (
	"context"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// reviveGroups adds the groups to a request whose runs it repeats, and whose records have expired. Otherwise the reruns
// alone would decide their results.
func (s *handlerDeps) reviveGroups(ctx context.Context, op *core.StartRuns) error {
	v, names := s.Scheduler.View(), map[string]bool{}
	for _, run := range op.Runs {
		if run.Group != "" && run.Group == run.Replaces.GetGroup() {
			names[run.Group] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if v.RunGroup(op.Job, name) != nil || isRetry(ctx, v) {
			continue
		}
		g, err := s.readRunGroup(ctx, v, newGroupRuns(op.Job, name))
		if err != nil {
			return err
		}
		g.Unrepaired = g.Unrepaired[:min(len(g.Unrepaired), core.MaxRevivedRuns)]
		op.Archived = append(op.Archived, g)
	}
	return nil
}
