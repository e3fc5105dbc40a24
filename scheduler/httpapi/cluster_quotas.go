package httpapi

import (
	"cmp"
	"context"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// TeamPath names a team.
type TeamPath struct {
	Team string `path:"team" maxLength:"63" doc:"Name of the team"`
}

type getQuotaInput struct {
	TeamPath
	ReadParams
}

// quotaHandlers handles operations on quotas.
type quotaHandlers struct{ *handlerDeps }

func (s quotaHandlers) listQuotas(
	ctx context.Context, v *engine.View, in *ReadParams,
) (*opResponse[api.Page[api.Quota]], error) {
	c := callerOf(ctx)
	all := s.quotasOf(v, c, c.seesTeam)
	items := make([]api.Quota, 0, len(all))
	for _, team := range slices.Sorted(maps.Keys(all)) {
		items = append(items, *all[team])
	}
	return singlePage(items), nil
}

func (s quotaHandlers) getQuota(
	ctx context.Context, v *engine.View, in *getQuotaInput,
) (*opResponse[api.Quota], error) {
	c := callerOf(ctx)
	if q := s.quotasOf(v, c, func(team string) bool { return team == in.Team && c.seesTeam(team) })[in.Team]; q != nil {
		return reply(*q), nil
	}
	return nil, newProblem(http.StatusNotFound, "team %s has neither jobs nor a quota", in.Team).withKind("not-found")
}

// quotasOf returns the quotas by team, including teams that have jobs but no quota. Usage counts only the jobs that c
// sees.
func (s quotaHandlers) quotasOf(v *engine.View, c *caller, include func(team string) bool) map[string]*api.Quota {
	all := map[string]*api.Quota{}
	v.Quotas(func(r *record.Quota) bool {
		if include(r.Team) {
			all[r.Team] = &api.Quota{Team: r.Team, Production: allowanceFromRecord(r.Production),
				Other:  allowanceFromRecord(r.Other),
				Weight: float64(cmp.Or(r.Weight, 100)) / 100, By: r.By, At: record.OptionalTime(r.At)}
		}
		return true
	})
	type use struct{ production, other placement.Charge }
	uses := map[string]*use{}
	counts := func(job string) bool { return include(api.JobKey(job).Team()) && c.sees(job) }
	add := func(job string, amounts placement.Charge) {
		team, stage, _ := api.JobKey(job).Split()
		if uses[team] == nil {
			uses[team] = new(use)
		}
		if slices.Contains(s.Production, stage) {
			uses[team].production = uses[team].production.Plus(amounts)
		} else {
			uses[team].other = uses[team].other.Plus(amounts)
		}
	}
	v.Jobs("", func(r *record.Job) bool {
		if !counts(r.Key) || r.OneOff != "" {
			return true
		}
		switch p := s.specs.Get(v.Deploy(r.Key, r.Deploy)); {
		case p != nil && p.Spec.Kind == api.KindService:
			add(r.Key, placement.ChargeOf(&p.Spec).Times(int64(r.Instances)))
		case p != nil && p.Spec.IsStateful():
			add(r.Key, placement.ChargeOf(&p.Spec))
		default:
			f := s.finder.FactsOf(v, r)
			add(r.Key, placement.Charge{Amounts: f.Requested, Ports: f.Ports})
		}
		return true
	})
	v.Volumes("", func(r *record.Volume) bool {
		if counts(r.Job) && !r.IsLeaving() {
			add(r.Job, placement.Charge{Amounts: placement.Amounts{Disk: r.Size}})
		}
		return true
	})
	for team, u := range uses {
		if all[team] == nil {
			all[team] = &api.Quota{Team: team, Weight: 1}
		}
		all[team].ProductionUsed, all[team].OtherUsed = resources(u.production.Amounts), resources(u.other.Amounts)
		all[team].ProductionPorts, all[team].OtherPorts = int(u.production.Ports), int(u.other.Ports)
	}
	return all
}

func (s quotaHandlers) setQuota(
	ctx context.Context, in *TeamPath, q *api.QuotaRequest,
) (*opResponse[api.Changed], error) {
	return s.writeQuota(ctx, in, q, false)
}

func (s quotaHandlers) updateQuota(
	ctx context.Context, in *TeamPath, q *api.QuotaRequest,
) (*opResponse[api.Changed], error) {
	return s.writeQuota(ctx, in, q, true)
}

// writeQuota sets a quota. With merge, it keeps the parts that q lacks.
func (s quotaHandlers) writeQuota(
	ctx context.Context, in *TeamPath, q *api.QuotaRequest, merge bool,
) (*opResponse[api.Changed], error) {
	if _, _, _, err := api.ParseJobKey(in.Team + "/prod/job"); err != nil {
		return nil,
			newProblem(http.StatusNotFound,
				"%q is not a team: it must be 1 to 63 lower-case letters, digits and inner hyphens",
				in.Team).withKind("not-found")
	}
	if q.Weight != 0 && !(q.Weight >= 0.01 && q.Weight <= 100) {
		return nil, invalidInput("body.weight", q.Weight, "is %v: it must be from 0.01 to 100", q.Weight)
	}
	production, err := allowanceToRecord("body.production", q.Production)
	if err != nil {
		return nil, err
	}
	other, err := allowanceToRecord("body.other", q.Other)
	if err != nil {
		return nil, err
	}
	return s.executeChange(ctx, core.SetQuota{
		Team: in.Team, Production: production, Other: other, Weight: uint32(math.Round(q.Weight * 100)),
		KeepProduction: merge && q.Production == nil, KeepOther: merge && q.Other == nil,
		KeepWeight: merge && q.Weight == 0,
	})
}

func (s quotaHandlers) removeQuota(ctx context.Context, in *TeamPath) (*opResponse[api.Changed], error) {
	return s.executeChange(ctx, core.RemoveQuota{Team: in.Team})
}

// maxAllowance exceeds the resources of any cluster, in thousandths.
const maxAllowance = 1e15

// allowanceToRecord converts limits to thousandths; nil means none.
func allowanceToRecord(location string, a *api.Allowance) (*record.Allowance, error) {
	if a == nil || *a == (api.Allowance{}) {
		return nil, nil
	}
	out := &record.Allowance{}
	var problems []string
	set := func(name string, dst **int64, value float64) {
		if !(value >= 0 && value <= maxAllowance) {
			problems = append(problems, name)
			return
		}
		n := int64(math.Round(value))
		*dst = &n
	}
	if a.CPUs != nil {
		set("cpus", &out.Cpus, *a.CPUs*1000)
	}
	if a.Memory != nil {
		set("memory", &out.Memory, a.Memory.Mebi()*1000)
	}
	if a.Disk != nil {
		set("disk", &out.Disk, a.Disk.Mebi()*1000)
	}
	if a.GPUs != nil {
		set("gpus", &out.Gpus, float64(*a.GPUs)*1000)
	}
	if a.Ports != nil {
		set("ports", &out.Ports, float64(*a.Ports))
	}
	if len(problems) > 0 {
		return nil, invalidInput(location+"."+problems[0], nil, "must be from 0 to 10^12; leave %s out for no limit",
			strings.Join(problems, " and "))
	}
	return out, nil
}

// allowanceFromRecord converts limits from thousandths; nil means none.
func allowanceFromRecord(a *record.Allowance) *api.Allowance {
	if a == nil {
		return nil
	}
	out := &api.Allowance{}
	if a.Cpus != nil {
		cpus := float64(*a.Cpus) / 1000
		out.CPUs = &cpus
	}
	if a.Memory != nil {
		memory := fromMilliMiB(*a.Memory)
		out.Memory = &memory
	}
	if a.Disk != nil {
		disk := fromMilliMiB(*a.Disk)
		out.Disk = &disk
	}
	if a.Gpus != nil {
		gpus := int(*a.Gpus / 1000)
		out.GPUs = &gpus
	}
	if a.Ports != nil {
		out.Ports = new(int(*a.Ports))
	}
	return out
}
