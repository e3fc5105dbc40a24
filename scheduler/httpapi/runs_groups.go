package httpapi

import (
	"cmp"
	"context"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// runGroupHandlers handles operations on groups of runs.
type runGroupHandlers struct{ *handlerDeps }

type listRunGroupsInput struct {
	JobPath
	ReadParams
	Group string `query:"group" maxLength:"255" doc:"Only this group"`
}

// maxRunGroups bounds the number of groups in a list.
const maxRunGroups = 1000

// maxGroupFailures is how many failed runs a group lists.
const maxGroupFailures = 100

func (s runGroupHandlers) list(
	ctx context.Context, v *engine.View, in *listRunGroupsInput,
) (*opResponse[api.Page[api.RunGroup]], error) {
	if in.Group != "" {
		g, err := s.get(ctx, v, in.key(), in.Group)
		if err != nil {
			return nil, err
		}
		return singlePage([]api.RunGroup{g}), nil
	}
	if _, err := in.lookup(v); err != nil {
		return nil, err
	}
	var groups []*record.RunGroup
	v.RunGroups(in.key(), func(g *record.RunGroup) bool { groups = append(groups, g); return true })
	running := map[string]int{}
	v.RunsDescending(in.key(), "", func(r *record.Run) bool {
		if isRunRunning(v, r) {
			running[r.Group]++
		}
		return true
	})
	slices.SortFunc(groups, func(a, b *record.RunGroup) int {
		return cmp.Or(cmp.Compare(b.CreatedAt, a.CreatedAt), cmp.Compare(b.Name, a.Name))
	})
	all := make([]api.RunGroup, min(len(groups), maxRunGroups))
	for i := range all {
		all[i] = runGroupOf(groups[i], running[groups[i].Name])
		all[i].LiveOnly = groups[i].Partial
	}
	return singlePage(all), nil
}

// get returns a group with its first failures.
func (s runGroupHandlers) get(ctx context.Context, v *engine.View, job, name string) (api.RunGroup, error) {
	runs := newGroupRuns(job, name)
	group, err := s.readRunGroup(ctx, v, runs)
	if err != nil {
		return api.RunGroup{}, err
	}
	runs.readLive(v)
	out := runGroupOf(group.RunGroup, runs.running(v))
	ctx, cancel := context.WithTimeout(ctx, detailsTimeout)
	defer cancel()
	actions := s.newRunActionFinder(ctx, v, job)
	out.Actions = actions.ofGroup(group, runs)
	for _, u := range group.Unrepaired {
		if u.State != record.RunState_RUN_STATE_FAILED {
			continue
		}
		r := runs.runs[u.Id]
		if r == nil && s.History != nil && ctx.Err() == nil {
			r, _ = s.History.FindRun(ctx, job, u.Id) // LiveOnly says that details are missing
		}
		if r == nil {
			out.LiveOnly = true
			r = &record.Run{Job: job, Id: u.Id, Group: name, State: u.State, OutputsLost: u.OutputsLost,
				CreatedAt: group.CreatedAt, Reason: "its details are not available"}
		}
		failure := runOf(r.Resolve(runs.shared[r.Shared]))
		if v.Run(job, r.Id) != nil {
			actions.addToRow(&failure, r)
		}
		out.Failures = append(out.Failures, failure)
		if len(out.Failures) == maxGroupFailures {
			break
		}
	}
	return out, nil
}

func (s runGroupHandlers) cancel(
	ctx context.Context, in *JobPath, body *api.CancelRuns,
) (*opResponse[api.Written], error) {
	if body.Group == "" {
		return nil, invalidInput("body.group", nil, "is missing: name the group whose runs to cancel")
	}
	if err := checkReason(body.Reason); err != nil {
		return nil, err
	}
	return s.executeJobWrite(ctx, core.CancelRuns{Job: in.key(), Group: body.Group, Reason: body.Reason})
}
