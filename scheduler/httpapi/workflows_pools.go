package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// PoolPath names a pool.
type PoolPath struct {
	Team string `path:"team" maxLength:"63" doc:"Team that owns the pool"`
	Pool string `path:"name" maxLength:"63" doc:"Name of the pool"`
}

func (p PoolPath) name() string { return p.Team + "/" + p.Pool }

// PlannedPools lists the pools that a plan assumes to exist.
type PlannedPools struct {
	Pool []string `query:"pool,explode" maxItems:"100" doc:"Pool that will be set first, as team/name=SLOTS for all stages, or team/name=SLOTS:STAGE:STAGE; may be repeated"`
}

func (in PlannedPools) pools() (map[string]*record.Pool, error) {
	pools := map[string]*record.Pool{}
	for _, text := range in.Pool {
		name, settings, _ := strings.Cut(text, "=")
		team, short, _ := strings.Cut(name, "/")
		fields := strings.SplitN(settings, ":", 1+maxPoolStages)
		slots, err := strconv.ParseUint(fields[0], 10, 32)
		if err != nil || slices.ContainsFunc(append([]string{team, short}, fields[1:]...),
			func(s string) bool { return !nameSegment().MatchString(s) }) {
			return nil, invalidInput("query.pool", text,
				"is not a pool: write it as team/name=SLOTS, with :STAGE for each of up to %d stages", maxPoolStages)
		}
		pools[name] = &record.Pool{Name: name, Slots: uint32(slots), Stages: fields[1:]}
	}
	return pools, nil
}

// poolHandlers handles operations on pools.
type poolHandlers struct{ *handlerDeps }

func (s poolHandlers) listPools(
	ctx context.Context, v *engine.View, _ *ReadParams,
) (*opResponse[api.Page[api.Pool]], error) {
	c, all, holders := callerOf(ctx), []api.Pool{}, s.poolHolders(v)
	actions, inUse := s.newActionFinder(ctx, v), s.poolsInUse(v)
	v.Pools(func(r *record.Pool) bool {
		if c.seesPool(r) {
			pool := api.Pool{
				Name: r.Name, Slots: int(r.Slots), Used: len(holders[r.Name]), By: r.By, At: record.OptionalTime(r.At),
			}
			if len(r.Stages) > 0 {
				pool.Stages = &r.Stages
			}
			if visible := c.visibleHolders(holders[r.Name], maxPoolHolders); visible != nil {
				pool.Holders = &visible
			}
			team, name, _ := strings.Cut(r.Name, "/")
			pool.Actions = actions.ofTeamObject(SecretPath{Team: team, Name: name},
				states{"set-pool": true, "remove-pool": !inUse[r.Name]})
			all = append(all, pool)
		}
		return true
	})
	return singlePage(all), nil
}

func (s poolHandlers) setPool(ctx context.Context, in *PoolPath, b *api.PoolRequest) (*opResponse[api.Changed], error) {
	if !isPoolName(in.name()) {
		return nil, newProblem(http.StatusNotFound, "%q "+notAPool, in.name()).withKind("not-found")
	}
	op, err := parsePool("body", in.name(), *b)
	if err != nil {
		return nil, err
	}
	return s.executeChange(ctx, op)
}

func (s poolHandlers) removePool(ctx context.Context, in *PoolPath) (*opResponse[api.Changed], error) {
	return s.executeChange(ctx, core.RemovePool{Name: in.name()})
}

// poolsInUse returns the names of the pools that a workflow's spec has.
func (s *handlerDeps) poolsInUse(v *engine.View) map[string]bool {
	inUse, teams := map[string]bool{}, map[string]bool{}
	v.Pools(func(r *record.Pool) bool {
		team, _, _ := strings.Cut(r.Name, "/")
		teams[team+"/"] = true
		return true
	})
	for team := range teams {
		v.Jobs(team, func(j *record.Job) bool {
			if !strings.HasPrefix(j.Key, team) {
				return false
			}
			if p := s.specs.Get(v.Deploy(j.Key, j.Deploy)); p != nil {
				for _, task := range p.Spec.Tasks {
					inUse[team+task.Pool] = true
				}
			}
			return true
		})
	}
	return inUse
}

// How many holders a pool lists, and the reason of a waiting task.
const maxPoolHolders, maxHoldersNamed = 100, 3

// poolHolders returns the child runs that hold a slot, by pool, oldest first.
func (s *handlerDeps) poolHolders(v *engine.View) map[string][]*record.Run {
	holders := map[string][]*record.Run{}
	for r := range v.AllRuns {
		p := r.Parent
		if p == nil || r.State.Terminal() || r.AwaitsSlot {
			continue
		}
		workflow := s.specs.Get(v.Deploy(p.Job, v.Run(p.Job, p.Run).GetDeploy()))
		if workflow == nil {
			continue
		}
		if t := workflow.Spec.Tasks[p.Task]; t != nil && t.Pool != "" {
			name := api.JobKey(p.Job).Team() + "/" + t.Pool
			holders[name] = append(holders[name], r)
		}
	}
	for _, runs := range holders {
		slices.SortStableFunc(runs, func(a, b *record.Run) int { return cmp.Compare(a.CreatedAt, b.CreatedAt) })
	}
	return holders
}

// visibleHolders returns the first holders that c may see.
func (c *caller) visibleHolders(runs []*record.Run, limit int) (visible []api.PoolHolder) {
	for _, r := range runs {
		if len(visible) == limit {
			break
		}
		if c.sees(r.Parent.Job) {
			visible = append(visible,
				api.PoolHolder{Job: r.Job, Run: r.Id, Part: *runOf(r).Part, CreatedAt: millis(r.CreatedAt)})
		}
	}
	return visible
}

// awaitsPool reports whether a task of the workflow run w would start an item or a retry if it had a slot.
func awaitsPool(v *engine.View, w *record.Run, t *flow.Task, now int64) bool {
	if t.State != flow.Running || t.Task.Pool == "" {
		return false
	}
	active := 0
	for _, r := range t.Runs {
		if r.State.Terminal() {
			continue
		}
		active++
		if r.AwaitsSlot && v.Task(r.Task).GetNotBefore() <= now {
			return true
		}
	}
	hasMore := t.IsQueued() || len(t.Runs)+int(t.Detail.Kept) < int(t.Detail.Items)
	return hasMore && !t.StartsNoMore(w) && (t.Task.Limit == 0 || active < t.Task.Limit) && !v.Job(w.Job).GetPaused()
}

// describeHolders names the first holders that c may see, and counts the rest.
func (c *caller) describeHolders(runs []*record.Run) string {
	var names []string
	for _, h := range c.visibleHolders(runs, maxHoldersNamed) {
		names = append(names, fmt.Sprintf("%s of %s/%s", h.Part.Label(), h.Part.Workflow, h.Part.Run))
	}
	if n := len(runs) - len(names); n > 0 {
		names = append(names, english.Count(n, "other run"))
	}
	return english.List(names, len(names))
}
