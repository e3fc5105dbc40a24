package httpapi

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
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
type poolHandlers struct{ *common }

func (s poolHandlers) listPools(
	ctx context.Context, v *engine.View, _ *ReadParams,
) (*opResponse[api.Page[api.Pool]], error) {
	c, all, holders := callerOf(ctx), []api.Pool{}, s.poolHolders(v)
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
