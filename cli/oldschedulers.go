package cli

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// This file has the fallbacks for decisions that older schedulers leave to their clients.

// lacksRoute reports whether the scheduler does not know a request's path or method.
func lacksRoute(err error) bool {
	var p *api.Problem
	return isNotFound(err) || errors.As(err, &p) && p.Status == http.StatusMethodNotAllowed
}

// rejectsField reports whether the scheduler has rejected a field or parameter as a whole, as it does an unknown one.
func rejectsField(err error, location string) bool {
	var p *api.Problem
	return errors.As(err, &p) &&
		slices.ContainsFunc(p.Errors, func(f api.ProblemField) bool { return f.Location == location })
}

// productionStages returns the cluster's production stages, or the default ones if the scheduler does not report them.
func productionStages(ctx context.Context, c *client.Client) ([]string, error) {
	stages, err := c.ProductionStages(ctx)
	if lacksRoute(err) || err == nil && stages == nil {
		return api.DefaultProductionStages(), nil
	}
	return stages, err
}

// fetchFailures stands in for api.WrittenDeploy.Failures.
func fetchFailures(ctx context.Context, c *client.Client, job string) ([]string, error) {
	j, err := c.Job(ctx, job)
	if err != nil || j.DeployFailure() == "" {
		return nil, err
	}
	return []string{j.DeployFailure()}, nil
}

// mergeQuota stands in for client.UpdateQuota.
func mergeQuota(q *api.Quota, r api.QuotaRequest) api.QuotaRequest {
	return api.QuotaRequest{Production: cmp.Or(r.Production, q.Production), Other: cmp.Or(r.Other, q.Other),
		Weight: cmp.Or(r.Weight, q.Weight)}
}

// setPoolsFirst stands in for api.DeployRequest.Pools. It sets none if a plan shows that the deploy would be rejected.
func (d *submission) setPoolsFirst(ctx context.Context) error {
	if !slices.ContainsFunc(d.pools, poolChange.differs) {
		return nil
	}
	plans, err := fetchPlans(ctx, d.client, d.manifest)
	if err != nil {
		return err
	}
	for _, p := range plans {
		if p.Problem != nil && (!d.flags.supersede || p.Problem.Deploy == nil) {
			return p.Problem
		}
	}
	return setPools(ctx, d.client, d.pools)
}
