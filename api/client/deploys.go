package client

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// StartDeploy starts the deploy of a spec and returns without waiting for it. If a deploy in progress
// prevents this, the *api.Problem contains that deploy.
func (c *Client) StartDeploy(ctx context.Context, r *api.DeployRequest, o WriteOptions) (*api.WrittenDeploy, error) {
	job := ""
	if r.Spec != nil {
		job = r.Spec.Job
	}
	return c.writeDeploy(ctx, job, "/deploys", r, o)
}

// Plan reports what deploying a request's spec would do. It changes nothing.
func (c *Client) Plan(ctx context.Context, r *api.DeployRequest) (*api.Plan, error) {
	return c.PlanWithPools(ctx, r, nil)
}

// PlanWithPools is like Plan, as if these pools, by team/name, had been set first.
func (c *Client) PlanWithPools(
	ctx context.Context, r *api.DeployRequest, pools map[string]api.PoolRequest,
) (*api.Plan, error) {
	w := jobWrite{method: http.MethodPost, rest: "/plan", query: poolQuery(pools), body: r.Spec}
	if r.Spec != nil {
		w.job = r.Spec.Job
	}
	return writeJobAs[api.Plan](ctx, c, w, WriteOptions{})
}

// Rollback returns a job to the spec of an earlier deploy, or undoes the deploy in progress.
func (c *Client) Rollback(
	ctx context.Context, job string, r api.RollbackRequest, o WriteOptions,
) (*api.WrittenDeploy, error) {
	return c.writeDeploy(ctx, job, "/rollback", r, o)
}

// Bounce replaces every task of a service.
func (c *Client) Bounce(
	ctx context.Context, job string, r api.BounceRequest, o WriteOptions,
) (*api.WrittenDeploy, error) {
	return c.writeDeploy(ctx, job, "/bounce", r, o)
}

// RestartInstance replaces the task of one instance.
func (c *Client) RestartInstance(
	ctx context.Context, job string, instance int, reason string, o WriteOptions,
) (*api.Written, error) {
	return c.restartInstance(ctx, job, instance, api.ProceedRequest{Reason: reason}, o)
}

// PauseDeploy pauses a deploy until it is resumed. Here and in the methods below, number 0 is the deploy
// in progress.
func (c *Client) PauseDeploy(
	ctx context.Context, job string, number uint32, reason string, o WriteOptions,
) (*api.WrittenDeploy, error) {
	return c.controlDeploy(ctx, job, number, "pause", api.SteerRequest{Reason: reason}, o)
}

// ResumeDeploy resumes a paused deploy.
func (c *Client) ResumeDeploy(
	ctx context.Context, job string, number uint32, reason string, o WriteOptions,
) (*api.WrittenDeploy, error) {
	return c.controlDeploy(ctx, job, number, "resume", api.SteerRequest{Reason: reason}, o)
}

// PromoteDeploy completes the current step of a canary deploy, or all remaining steps if full is set.
func (c *Client) PromoteDeploy(
	ctx context.Context, job string, number uint32, full bool, o WriteOptions,
) (*api.WrittenDeploy, error) {
	return c.controlDeploy(ctx, job, number, "promote", api.PromoteRequest{Full: full}, o)
}

// PromoteStep is like PromoteDeploy, but fails unless the deploy is at that step.
func (c *Client) PromoteStep(
	ctx context.Context, job string, number, step uint32, o WriteOptions,
) (*api.WrittenDeploy, error) {
	return c.controlDeploy(ctx, job, number, "promote", api.PromoteRequest{Step: step}, o)
}

// CancelDeploy cancels a deploy. Its instances return to the earlier spec.
func (c *Client) CancelDeploy(
	ctx context.Context, job string, number uint32, reason string, o WriteOptions,
) (*api.WrittenDeploy, error) {
	return c.controlDeploy(ctx, job, number, "cancel", api.SteerRequest{Reason: reason}, o)
}

// PulseDeploy confirms that a deploy with update.pulse may continue.
func (c *Client) PulseDeploy(
	ctx context.Context, job string, number uint32, o WriteOptions,
) (*api.WrittenDeploy, error) {
	return c.controlDeploy(ctx, job, number, "pulse", nil, o)
}

func (c *Client) controlDeploy(
	ctx context.Context, job string, number uint32, action string, body any, o WriteOptions,
) (*api.WrittenDeploy, error) {
	return c.writeDeploy(ctx, job, deployPath(number)+"/"+action, body, o)
}

func (c *Client) writeDeploy(
	ctx context.Context, job, rest string, body any, o WriteOptions,
) (*api.WrittenDeploy, error) {
	return writeJobAs[api.WrittenDeploy](ctx, c, jobWrite{method: http.MethodPost, job: job, rest: rest, body: body}, o)
}

// AwaitDeploy waits until a deploy ends or pauses because of a failure, for at most wait (api.MaxWait),
// and returns its state at that time.
func (c *Client) AwaitDeploy(ctx context.Context, job string, number uint32, wait time.Duration) (*api.Deploy, error) {
	return getJobResource[api.Deploy](ctx, c, job, deployPath(number), url.Values{"wait": {wait.String()}})
}

// FollowDeploy yields a deploy, without its spec, now and after each change. The last value is the
// finished deploy, or an error. It reconnects after lost connections and failovers.
func (c *Client) FollowDeploy(ctx context.Context, job string, number uint32) iter.Seq2[*api.Deploy, error] {
	return follow(ctx, c, job, deployPath(number)+"/events", func(d *api.Deploy) bool { return d.State.Over() })
}

// deployPath returns the path of a deploy, relative to its job's. Number 0 is the deploy in progress.
func deployPath(number uint32) string {
	if number == 0 {
		return "/deploys/current"
	}
	return "/deploys/" + strconv.FormatUint(uint64(number), 10)
}

// StartGroup deploys several jobs in sequence. If one fails, all are rolled back.
func (c *Client) StartGroup(ctx context.Context, r *api.DeployGroupRequest, o WriteOptions) (*api.WrittenGroup, error) {
	return writeGroup[api.WrittenGroup](ctx, c, "", r, o)
}

// PlanGroup reports what deploying a request's specs together would do. It changes nothing.
func (c *Client) PlanGroup(ctx context.Context, r *api.DeployGroupRequest) (*api.GroupPlan, error) {
	return c.PlanGroupWithPools(ctx, r, nil)
}

// PlanGroupWithPools is like PlanGroup, as if these pools, by team/name, had been set first.
func (c *Client) PlanGroupWithPools(
	ctx context.Context, r *api.DeployGroupRequest, pools map[string]api.PoolRequest,
) (*api.GroupPlan, error) {
	body, err := encode(r)
	if err != nil {
		return nil, err
	}
	req := request{method: http.MethodPost, path: groupsPath + "/plan", query: poolQuery(pools), body: body}
	return writeAs[api.GroupPlan](ctx, c, req, WriteOptions{})
}

func poolQuery(pools map[string]api.PoolRequest) url.Values {
	query := url.Values{}
	for name, pool := range pools {
		name += fmt.Sprint("=", pool.Slots)
		if pool.Stages != nil {
			for _, stage := range *pool.Stages {
				name += ":" + stage
			}
		}
		query.Add("pool", name)
	}
	return query
}

// CancelGroup cancels and undoes a group in progress.
func (c *Client) CancelGroup(ctx context.Context, id, reason string, o WriteOptions) (*api.WrittenGroup, error) {
	return writeGroup[api.WrittenGroup](ctx, c, "/"+url.PathEscape(id)+"/cancel", api.SteerRequest{Reason: reason}, o)
}

// Groups returns one page of deploy groups, newest first.
func (c *Client) Groups(ctx context.Context, limit int, cursor string) (*api.Page[api.DeployGroup], error) {
	return get[api.Page[api.DeployGroup]](ctx, c, groupsPath, listQuery(limit, cursor))
}

// Group returns one deploy group.
func (c *Client) Group(ctx context.Context, id string) (*api.DeployGroup, error) {
	return get[api.DeployGroup](ctx, c, groupsPath+"/"+url.PathEscape(id), nil)
}

// AwaitGroup waits until a group ends, for at most wait (api.MaxWait), and returns its state at that
// time.
func (c *Client) AwaitGroup(ctx context.Context, id string, wait time.Duration) (*api.DeployGroup, error) {
	return get[api.DeployGroup](ctx, c, groupsPath+"/"+url.PathEscape(id), url.Values{"wait": {wait.String()}})
}

const groupsPath = "/v1/deploy-groups"

func writeGroup[T any](ctx context.Context, c *Client, rest string, body any, o WriteOptions) (*T, error) {
	r := request{method: http.MethodPost, path: groupsPath + rest}
	var err error
	r.body, err = encode(body)
	if err != nil {
		return nil, err
	}
	return writeAs[T](ctx, c, r, o)
}

// ProductionStages returns the stages whose jobs are production. It retries like a write, so that a deploy that asks
// first still survives a failover.
func (c *Client) ProductionStages(ctx context.Context) ([]string, error) {
	caller, err := writeWithRetries[api.Caller](ctx, c, request{method: http.MethodGet, path: "/v1/whoami"})
	if err != nil {
		return nil, err
	}
	return caller.ProductionStages, nil
}
