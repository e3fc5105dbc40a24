package httpapi

import (
	"context"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// groupHandlers handles operations on deploy groups.
type groupHandlers struct{ *handlerDeps }

type listGroupsInput struct {
	ReadParams
	Paging
}

func (s groupHandlers) listGroups(
	ctx context.Context, v *engine.View, in *listGroupsInput,
) (*opResponse[api.Page[api.DeployGroup]], error) {
	var groups []*record.Group
	v.Groups(func(g *record.Group) bool { groups = append(groups, g); return true })
	c := callerOf(ctx)
	return page(in.Paging, func(from string, yield func(string, *record.Group) bool) {
		for _, g := range slices.Backward(groups) {
			if (from == "" || g.Id < from) && !yield(g.Id, g) {
				return
			}
		}
	}, func(g *record.Group) (out api.DeployGroup, visible bool) {
		if c.seesGroup(g) {
			return s.groupOf(v, g), true
		}
		return out, false
	})
}

type getGroupInput struct {
	GroupPath
	ReadParams
	WaitParams
}

// getGroup returns a group, either immediately or after waiting until it has ended.
func (s groupHandlers) getGroup(ctx context.Context, in *getGroupInput) (*opResponse[api.DeployGroup], error) {
	wait, err := in.duration()
	if err != nil {
		return nil, err
	}
	v, err := s.view(ctx, in.ReadParams)
	if err != nil {
		return nil, err
	}
	v, err = s.await(ctx, v, wait, func(v *engine.View) bool {
		g := v.Group(in.Group)
		return g == nil || g.State.Terminal()
	})
	if err != nil {
		return nil, err
	}
	g, err := in.lookup(v)
	if err != nil {
		return nil, err
	}
	out := reply(s.groupOf(v, g))
	out.Body.Actions = s.newActionFinder(ctx, v).ofDeployGroup(g)
	return out, nil
}

// groupOf returns the API's form of a deploy group.
func (s *handlerDeps) groupOf(v *engine.View, g *record.Group) api.DeployGroup {
	out := api.DeployGroup{
		ID: g.Id, State: api.DeployState(enumName(deployStates, int32(g.State))), Reason: g.Reason,
		Author: g.Author, Message: g.Message, Links: g.Links, CreatedAt: millis(g.CreatedAt),
		EndedAt: record.OptionalTime(g.EndedAt), EndedBy: g.EndedBy,
		Members: make([]api.DeployGroupEntry, len(g.Members)),
	}
	var unchanged []string
	for i, m := range g.Members {
		j := v.Job(m.Job)
		hasLaterDeploy := v.Deploy(m.Job, j.GetDeploy()).GetCreatedAt() > g.CreatedAt
		hasLaterScaling := g.EndedAt != 0 && j.GetScaling().GetCreatedAt() > g.EndedAt
		if m.Began && m.Deploy == 0 && !hasLaterDeploy && !hasLaterScaling {
			unchanged = append(unchanged, m.Job)
		}
		e := api.DeployGroupEntry{Job: m.Job, Rollback: m.Rollback, Reason: m.Reason,
			Created: m.Created && m.Deploy != 0, Removed: m.Removed, SupersededBy: m.SupersededBy}
		if m.Began {
			e.Deploy, e.Scaled = m.Deploy, m.Changed && m.Deploy == 0
		}
		if d := v.Deploy(m.Job, e.Deploy); d != nil {
			e.State = api.DeployState(enumName(deployStates, int32(d.State)))
			if e.Reason == "" {
				e.Reason = d.Reason
			}
		}
		out.Members[i] = e
	}
	if len(unchanged) > 0 {
		out.Failures = s.deployFailures(v, unchanged...)
	}
	return out
}

func (s groupHandlers) writeGroup(ctx context.Context, op core.Op) (*opResponse[api.WrittenGroup], error) {
	result, v, err := s.execute(ctx, op)
	if err != nil {
		return nil, err
	}
	out := replyToWrite(result, result.Created, api.WrittenGroup{
		DeployGroup: api.DeployGroup{ID: result.Group, Members: []api.DeployGroupEntry{}}, // in case it is gone by now
		Changed:     result.Changed, Warnings: result.Warnings,
	})
	if g := v.Group(result.Group); g != nil {
		out.Body.DeployGroup = s.groupOf(v, g)
	}
	return out, nil
}

type startGroupInput struct{}

// read implements bodyReader, so that errors name the spec that they are in.
func (*startGroupInput) read(ctx context.Context, body []byte) (*api.DeployGroupRequest, error) {
	return parseGroupRequest(ctx, body)
}

func (s groupHandlers) startGroup(
	ctx context.Context, _ *startGroupInput, body *api.DeployGroupRequest,
) (*opResponse[api.WrittenGroup], error) {
	c := callerOf(ctx)
	for i := range body.Specs {
		if p := c.requireRole(access.Deployer, body.Specs[i].Job); p != nil {
			return nil, p
		}
	}
	pools, err := s.permittedPools(ctx, body.Pools)
	if err != nil {
		return nil, err
	}
	jobs, warnings, err := s.resolveGroup(ctx, body.Specs, pools)
	if err != nil {
		return nil, err
	}
	out, err := s.writeGroup(ctx, core.PutGroup{
		Jobs: jobs, Notes: notesOf(body.DeployNotes), Supersede: body.Replace, DeployPools: pools,
		BasedOn: body.BasedOn, Unchecked: body.Unchecked,
		Variables: storedVariablesByJob(body.Variables), Fleet: body.Fleet,
	})
	if err != nil {
		return nil, err
	}
	if out.Body.Changed {
		out.Body.Warnings = core.JoinWarnings(out.Body.Warnings, slices.Concat(warnings...))
	}
	if out.Replayed != "" {
		replayOf(ctx, s.Scheduler.View()).correctGroup(&out.Body, body.Specs)
	}
	return out, nil
}

func (s groupHandlers) cancelGroup(
	ctx context.Context, in *GroupPath, body *api.SteerRequest,
) (*opResponse[api.WrittenGroup], error) {
	return s.writeGroup(ctx, core.CancelGroup{ID: in.Group, Reason: body.Reason})
}
