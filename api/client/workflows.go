package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/perigee-sched/perigee/api"
)

const workflowRunsPath, poolsPath = "/workflow-runs", "/v1/pools"

// WorkflowRuns returns a page of a workflow's runs with their tasks, newest first. Limit 0 is the server's default.
func (c *Client) WorkflowRuns(ctx context.Context, job, cursor string, limit int) (*api.Page[api.WorkflowRun], error) {
	return getJobResource[api.Page[api.WorkflowRun]](ctx, c, job, workflowRunsPath, pageQuery(cursor, limit))
}

func pageQuery(cursor string, limit int) url.Values {
	query := url.Values{}
	if cursor != "" {
		query.Set("cursor", cursor)
	}
	if limit != 0 {
		query.Set("limit", strconv.Itoa(limit))
	}
	return query
}

// WorkflowRun returns a run of a workflow with its tasks.
func (c *Client) WorkflowRun(ctx context.Context, job, run string) (*api.WorkflowRun, error) {
	return getJobResource[api.WorkflowRun](ctx, c, job, workflowRunsPath+"/"+url.PathEscape(run), nil)
}

// ItemFilter selects items of a mapped task.
type ItemFilter struct {
	Name   string // only items with this text or name
	Cursor string
	Limit  int // 0 is the server's default
}

// TaskItems returns a page of the items of a mapped task in a workflow's run, failures first.
func (c *Client) TaskItems(
	ctx context.Context, job, run, task string, f ItemFilter,
) (*api.Page[api.ItemProgress], error) {
	query := pageQuery(f.Cursor, f.Limit)
	if f.Name != "" {
		query.Set("name", f.Name)
	}
	return getJobResource[api.Page[api.ItemProgress]](ctx, c, job, workflowTaskPath(run, task)+"/items", query)
}

// Gaps returns the ranges of a workflow's intervals that have neither a successful nor an unfinished run, oldest first.
func (c *Client) Gaps(ctx context.Context, job string) (*api.Page[api.Gap], error) {
	return getJobResource[api.Page[api.Gap]](ctx, c, job, "/gaps", nil)
}

// LostDates returns the intervals of a workflow in which a change of schedule has lost dates, oldest first.
func (c *Client) LostDates(ctx context.Context, job string) (*api.Page[api.Gap], error) {
	return getJobResource[api.Page[api.Gap]](ctx, c, job, "/gaps", url.Values{"lost_dates": {"true"}})
}

func workflowTaskPath(run, task string) string {
	return workflowRunsPath + "/" + url.PathEscape(run) + "/tasks/" + url.PathEscape(task)
}

// Backfill starts runs of a workflow for the intervals in a time range that have no successful run.
func (c *Client) Backfill(ctx context.Context, job string, b api.Backfill, o WriteOptions) (*api.Backfilled, error) {
	return postToJob[api.Backfilled](ctx, c, job, "/backfill", b, o)
}

// Rerun reruns the unsuccessful tasks of workflow runs.
func (c *Client) Rerun(ctx context.Context, job string, r api.Rerun, o WriteOptions) (*api.Page[api.Rerunning], error) {
	return postToJob[api.Page[api.Rerunning]](ctx, c, job, "/rerun", r, o)
}

// SucceedTask marks a task in a workflow run as succeeded. If the run has ended, the response has the ID of a new one,
// which continues from there.
func (c *Client) SucceedTask(
	ctx context.Context, job, run, task string, v api.TaskValues, o WriteOptions,
) (*api.Written, error) {
	return postToJob[api.Written](ctx, c, job, workflowTaskPath(run, task)+"/succeed", v, o)
}

// Pools lists the pools.
func (c *Client) Pools(ctx context.Context) (*api.Page[api.Pool], error) {
	return get[api.Page[api.Pool]](ctx, c, poolsPath, nil)
}

// SetPool creates a pool, given as team/name, or changes its size.
func (c *Client) SetPool(ctx context.Context, name string, r api.PoolRequest, o WriteOptions) (*api.Changed, error) {
	return c.changeCluster(ctx, http.MethodPut, poolPath(name), r, o)
}

// RemovePool removes a pool that no workflow uses.
func (c *Client) RemovePool(ctx context.Context, name string, o WriteOptions) (*api.Changed, error) {
	return c.changeCluster(ctx, http.MethodDelete, poolPath(name), nil, o)
}

func poolPath(name string) string {
	return poolsPath + "/" + (&url.URL{Path: name}).EscapedPath()
}

func postToJob[T any](ctx context.Context, c *Client, job, rest string, value any, o WriteOptions) (*T, error) {
	path, err := jobPath(job)
	if err != nil {
		return nil, err
	}
	body, err := encode(value)
	if err != nil {
		return nil, err
	}
	return writeAs[T](ctx, c, request{method: http.MethodPost, path: path + rest, body: body}, o)
}
