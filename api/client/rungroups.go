package client

import (
	"context"
	"crypto/sha256"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// RunGroups returns the groups of a job's runs, newest first.
func (c *Client) RunGroups(ctx context.Context, job string) (*api.Page[api.RunGroup], error) {
	return getJobResource[api.Page[api.RunGroup]](ctx, c, job, runGroupsPath, nil)
}

// RunGroup returns the progress of a group of runs.
func (c *Client) RunGroup(ctx context.Context, job, group string) (*api.RunGroup, error) {
	page, err := getJobResource[api.Page[api.RunGroup]](ctx, c, job, runGroupsPath, url.Values{"group": {group}})
	if err != nil {
		return nil, err
	}
	return &page.Items[0], nil
}

// FollowRunGroup yields the progress of a group of runs, now and after each change, until all runs have ended. Each
// run that has ended is in Ended once. It reconnects after lost connections and failovers.
func (c *Client) FollowRunGroup(ctx context.Context, job, group string) iter.Seq2[*api.RunGroup, error] {
	return func(yield func(*api.RunGroup, error) bool) {
		seen := map[string]bool{}
		rest := runGroupsPath + "/events?" + url.Values{"group": {group}}.Encode()
		for g, err := range follow(ctx, c, job, rest, func(g *api.RunGroup) bool { return g.EndedAt != nil }) {
			if err == nil {
				g.Ended = slices.DeleteFunc(g.Ended, func(r api.Run) bool { return seen[r.ID] })
				for _, r := range g.Ended {
					seen[r.ID] = true
				}
			}
			if !yield(g, err) {
				return
			}
		}
	}
}

// RerunGroup starts a rerun for each run of a group that failed or was cancelled. Concurrent calls repeat each once.
func (c *Client) RerunGroup(
	ctx context.Context, job string, r api.RerunGroup, o WriteOptions,
) (*api.GroupRerun, error) {
	return postToJob[api.GroupRerun](ctx, c, job, runGroupsPath+"/rerun", r, o)
}

// SubmitRuns sends one request for runs, with its options.
func (c *Client) SubmitRuns(ctx context.Context, job string, r api.StartRuns, o WriteOptions) (*api.Written, error) {
	return c.writeJob(ctx, jobWrite{method: http.MethodPost, job: job, rest: "/runs", body: r}, o)
}

// StartManyRuns starts any number of runs, in as many calls as that takes. If one of them fails, it returns the runs
// that were started before. That includes a call whose group has been cancelled since the first.
func (c *Client) StartManyRuns(
	ctx context.Context, job string, runs []api.NewRun, o WriteOptions,
) (started []string, err error) {
	started, _, err = c.StartManyRunsWithWarnings(ctx, job, runs, o)
	return started, err
}

// StartManyRunsWithWarnings is like StartManyRuns, and also returns each warning of the calls once.
func (c *Client) StartManyRunsWithWarnings(
	ctx context.Context, job string, runs []api.NewRun, o WriteOptions,
) (started, warnings []string, err error) {
	var r api.StartRuns
	key, sent := o.IdempotencyKey, 0
	for batch := range slices.Chunk(runs, api.MaxRunsPerCall) {
		if key != "" && sent > 0 { // a key stands for one request
			o.IdempotencyKey = fmt.Sprintf("%x", sha256.Sum256(fmt.Appendln(nil, key, sent)))
		}
		r.Runs, sent = batch, sent+len(batch)
		if len(started) > 0 {
			r.Continues = started[0]
		}
		written, err := c.SubmitRuns(ctx, job, r, o)
		if err != nil && len(started) > 0 {
			err = fmt.Errorf("%d of %d runs were started; the others were not: %w", len(started), len(runs), err)
		}
		if err != nil {
			return started, warnings, err
		}
		started, warnings = append(started, written.Runs...), appendNew(warnings, written.Warnings)
	}
	return started, warnings, nil
}

// appendNew appends the texts that all does not have yet.
func appendNew(all, texts []string) []string {
	for _, text := range texts {
		if !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	return all
}

// PlanRuns returns the warnings or the error that starting runs would give, and starts none.
func (c *Client) PlanRuns(ctx context.Context, job string, runs []api.NewRun) (warnings []string, err error) {
	for batch := range slices.Chunk(runs, api.MaxRunsPerCall) {
		written, err := c.SubmitRuns(ctx, job, api.StartRuns{Runs: batch, Plan: true}, WriteOptions{})
		if err != nil {
			return nil, err
		}
		warnings = appendNew(warnings, written.Warnings)
	}
	return warnings, nil
}

// CancelRuns cancels all unfinished runs of a group.
func (c *Client) CancelRuns(ctx context.Context, job string, r api.CancelRuns, o WriteOptions) (*api.Written, error) {
	return c.writeJob(ctx, jobWrite{method: http.MethodPost, job: job, rest: runGroupsPath + "/cancel", body: r}, o)
}

const runGroupsPath = "/run-groups"
