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

// quarantineHandlers handles operations on quarantines.
type quarantineHandlers struct{ *handlerDeps }

func quarantineOf(q *record.Quarantine) api.Quarantine {
	return api.Quarantine{Kind: api.QuarantineKind(q.Kind), Name: q.Name, Reason: q.Reason, Since: millis(q.At)}
}

// withQuarantine adds a job's quarantine, if it has one.
func withQuarantine(v *engine.View, j api.Job) api.Job {
	if q := v.Quarantine(api.QuarantineJob, cmp.Or(j.Workflow, j.Job)); q != nil {
		j.Quarantine, j.NextRun = new(quarantineOf(q)), nil
	}
	return j
}

// visible returns the quarantines of objects that the caller may see.
func (s quarantineHandlers) visible(c *caller, v *engine.View) []api.Quarantine {
	all := []api.Quarantine{}
	for q := range v.Quarantines {
		ok := c.seesAll()
		switch api.QuarantineKind(q.Kind) {
		case api.QuarantineJob:
			ok = c.sees(q.Name)
		case api.QuarantineGroup:
			ok = ok || v.Group(q.Name) != nil && c.seesGroup(v.Group(q.Name))
		case api.QuarantineRepository:
			_, err := repositoryHandlers(s).find(c, v, RepositoryPath{q.Name})
			ok = ok || err == nil
		}
		if ok {
			all = append(all, quarantineOf(q))
		}
	}
	return all
}

func (s quarantineHandlers) list(
	ctx context.Context, v *engine.View, _ *ReadParams,
) (*opResponse[api.Page[api.Quarantine]], error) {
	return singlePage(s.visible(callerOf(ctx), v)), nil
}

func (s quarantineHandlers) release(
	ctx context.Context, _ *struct{}, b *api.ReleaseRequest,
) (*opResponse[api.Changed], error) {
	o := core.Owner{Kind: cmp.Or(b.Kind, api.QuarantineJob), Name: b.Name}
	kinds := []api.QuarantineKind{api.QuarantineJob, api.QuarantineGroup, api.QuarantineRepository}
	switch {
	case !slices.Contains(kinds, o.Kind):
		return nil, invalidInput("body.kind", b.Kind, "must be job, deploy-group or repository")
	case o.Name == "":
		return nil, invalidInput("body.name", nil, "is missing: it names what to release")
	}
	if j := s.Scheduler.View().Job(o.Name); j != nil && o.Kind == api.QuarantineJob {
		o = core.JobOwner(j)
	}
	return s.executeChange(ctx, core.ReleaseQuarantine{Owner: o})
}
