package httpapi

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/core"
)

const (
	maxPoolStages  = 50
	maxDeployPools = 100

	notAPool = "is not a pool: write it as team/name, each 1 to 63 lower-case letters, digits and inner hyphens"
)

func isPoolName(name string) bool {
	team, short, _ := strings.Cut(name, "/")
	return nameSegment().MatchString(team) && nameSegment().MatchString(short)
}

// parsePool validates the settings of a pool. at is their location in the request.
func parsePool(at, name string, r api.PoolRequest) (core.SetPool, error) {
	op := core.SetPool{Name: name, Slots: uint32(r.Slots)}
	if r.Slots < 1 || r.Slots > api.MaxItems {
		return op, invalidInput(at+".slots", r.Slots, "is %d: it must be from 1 to %d", r.Slots, api.MaxItems)
	}
	if r.Stages == nil {
		return op, nil
	}
	if n := len(*r.Stages); n > maxPoolStages {
		return op, invalidInput(at+".stages", n, "has %d stages: at most %d are allowed", n, maxPoolStages)
	}
	for i, stage := range *r.Stages {
		if !nameSegment().MatchString(stage) {
			return op, invalidInput(strict.Index(at+".stages", i), stage,
				"is not a stage: it must be 1 to 63 lower-case letters, digits and inner hyphens")
		}
	}
	op.Stages = append([]string{}, slices.Compact(slices.Sorted(slices.Values(*r.Stages)))...)
	return op, nil
}

// parseDeployPools validates the pools in the body of a deploy.
func parseDeployPools(pools map[string]api.PoolRequest) (all core.DeployPools, _ error) {
	if n := len(pools); n > maxDeployPools {
		return nil, invalidInput("body.pools", n, "has %d pools: at most %d are allowed", n, maxDeployPools)
	}
	for _, name := range slices.Sorted(maps.Keys(pools)) {
		at := strict.Join("body.pools", name)
		if !isPoolName(name) {
			return nil, invalidInput(at, name, notAPool)
		}
		op, err := parsePool(at, name, pools[name])
		if err != nil {
			return nil, err
		}
		all = append(all, op)
	}
	return all, nil
}

// permittedPools returns the pools that a deploy sets. A caller who may not set a pool can still declare it as it is.
func (s *handlerDeps) permittedPools(
	ctx context.Context, pools map[string]api.PoolRequest,
) (all core.DeployPools, _ error) {
	declared, err := parseDeployPools(pools)
	if err != nil {
		return nil, err
	}
	c, v := callerOf(ctx), s.Scheduler.View()
	for _, op := range declared {
		team, _, _ := strings.Cut(op.Name, "/")
		denied, old := c.requireGrant(access.Grant{Role: access.Deployer, Team: team}), v.Pool(op.Name)
		switch {
		case denied == nil:
			all = append(all, op)
		case old == nil, !c.seesPool(old), old.Slots != op.Slots,
			op.Stages != nil && !slices.Equal(op.Stages, old.Stages):
			return nil, denied
		}
	}
	return all, nil
}
