package client

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// RunGroups returns the groups of a job's runs that are in the live state, newest first.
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
	return c.followRunGroup(ctx, job, url.Values{"group": {group}})
}

// FollowLiveRunGroup is like FollowRunGroup, but does not wait while history cannot be read. It then yields states with
// LiveOnly, which may lack failures.
func (c *Client) FollowLiveRunGroup(ctx context.Context, job, group string) iter.Seq2[*api.RunGroup, error] {
	return c.followRunGroup(ctx, job, url.Values{"group": {group}, "allow_live_only": {"true"}})
}

func (c *Client) followRunGroup(ctx context.Context, job string, query url.Values) iter.Seq2[*api.RunGroup, error] {
	return func(yield func(*api.RunGroup, error) bool) {
		seen := map[string]bool{}
		rest := runGroupsPath + "/events?" + query.Encode()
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

// RepeatFailures starts a new run for each run of a group that failed or was cancelled, and returns the new ones.
func (c *Client) RepeatFailures(ctx context.Context, job, group string, o WriteOptions) ([]string, error) {
	return c.RepeatFailuresOn(ctx, job, group, 0, o)
}

// RepeatFailuresOn is like RepeatFailures, but pins the new runs to a deploy. With 0, they use the newest, or the one
// that the old runs were pinned to. Concurrent calls repeat each failure once. The default idempotency key depends on
// the failures, so those of one caller return the same runs.
func (c *Client) RepeatFailuresOn(
	ctx context.Context, job, group string, deploy uint32, o WriteOptions,
) ([]string, error) {
	started, _, err := c.RepeatFailuresWith(ctx, job, group, api.NewRun{Deploy: deploy}, o)
	return started, err
}

// RepeatFailuresWith is like RepeatFailures, but the fields that are set in changes replace those of the old runs. It
// also returns the warnings.
func (c *Client) RepeatFailuresWith(
	ctx context.Context, job, group string, changes api.NewRun, o WriteOptions,
) (started, warnings []string, err error) {
	failures, err := c.UnsuccessfulRuns(ctx, job, group)
	if err != nil {
		return nil, nil, err
	}
	runs := RerunsOf(failures, changes)
	key := sha256.New()
	fmt.Fprintln(key, job)
	if err := json.NewEncoder(key).Encode(runs); err != nil {
		return nil, nil, err
	}
	if o.IdempotencyKey == "" {
		o.IdempotencyKey = fmt.Sprintf("rerun-%.16x", key.Sum(nil))
	}
	return c.startInBatches(ctx, job, api.StartRuns{Runs: runs, SkipRepeated: true}, o)
}

// RerunsOf returns a rerun of each earlier run, with the fields that are set in changes.
func RerunsOf(earlier []api.Run, changes api.NewRun) []api.NewRun {
	runs := make([]api.NewRun, len(earlier))
	for i := range earlier {
		runs[i] = changes
		runs[i].RerunOf = earlier[i].ID
	}
	return runs
}

// UnsuccessfulRuns returns the runs of a group that have ended without success so far, and were not repeated.
func (c *Client) UnsuccessfulRuns(ctx context.Context, job, group string) ([]api.Run, error) {
	var runs []api.Run
	ended := 0
	for g, err := range c.FollowRunGroup(ctx, job, group) {
		if err != nil {
			return nil, err
		}
		for _, r := range g.Ended {
			if r.State != "succeeded" {
				runs = append(runs, r)
			}
		}
		// The first messages list all runs that have ended so far.
		if ended += len(g.Ended); ended >= g.Runs.Finished() {
			break
		}
	}
	return runs, nil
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
	return c.startInBatches(ctx, job, api.StartRuns{Runs: runs}, o)
}

// startInBatches sends a request with any number of runs in as many calls as that takes.
func (c *Client) startInBatches(
	ctx context.Context, job string, r api.StartRuns, o WriteOptions,
) (started, warnings []string, err error) {
	key, runs, sent := o.IdempotencyKey, r.Runs, 0
	for batch := range slices.Chunk(runs, api.MaxRunsPerCall) {
		if key != "" && sent > 0 { // a key stands for one request
			o.IdempotencyKey = fmt.Sprintf("%x", sha256.Sum256(fmt.Appendln(nil, key, sent)))
		}
		r.Runs, sent = batch, sent+len(batch)
		if len(started) > 0 {
			r.Continues = started[0]
		}
		written, err := c.writeJob(ctx, jobWrite{method: http.MethodPost, job: job, rest: "/runs", body: r}, o)
		nameReruns(err, batch)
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
		written, err := c.writeJob(ctx, jobWrite{method: http.MethodPost, job: job, rest: "/runs",
			body: api.StartRuns{Runs: batch, Plan: true}}, WriteOptions{})
		if err != nil {
			nameReruns(err, batch)
			return nil, err
		}
		warnings = appendNew(warnings, written.Warnings)
	}
	return warnings, nil
}

// nameReruns replaces the indexes of reruns in the error of a request with the IDs of the runs that they repeat. Users
// never see the list that the indexes refer to.
func nameReruns(err error, runs []api.NewRun) {
	var p *api.Problem
	if !errors.As(err, &p) {
		return
	}
	for i, e := range p.Errors {
		rest, isRun := strings.CutPrefix(strings.TrimPrefix(e.Location, "body."), "runs[")
		index, field, _ := strings.Cut(rest, "]")
		n, err := strconv.Atoi(index)
		if !isRun || err != nil || n < 0 || n >= len(runs) || runs[n].RerunOf == "" {
			continue
		}
		p.Errors[i].Location = "run " + runs[n].RerunOf
		if field != "" && field != ".rerun_of" {
			p.Errors[i].Location += ", " + strings.TrimPrefix(field, ".")
		}
		p.Detail = strings.Replace(p.Detail, e.Location, p.Errors[i].Location, 1)
	}
}

// CancelRuns cancels all unfinished runs of a group.
func (c *Client) CancelRuns(ctx context.Context, job string, r api.CancelRuns, o WriteOptions) (*api.Written, error) {
	return c.writeJob(ctx, jobWrite{method: http.MethodPost, job: job, rest: runGroupsPath + "/cancel", body: r}, o)
}

const runGroupsPath = "/run-groups"
