package httpapi

import (
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/match"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/query/search"
)

// maxSearchedJobs limits the jobs in which a search finds a run group of the same name.
const maxSearchedJobs = 10

// addPastMatches puts the tasks and run groups first that only history has. Its index knows only whole names, so one
// word must be such a name, and the others parts of the job.
func (s *handlerDeps) addPastMatches(
	ctx context.Context, v *engine.View, words []string, limit int, out *api.SearchResults,
) {
	if s.History == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, detailsTimeout)
	defer cancel()
	sees := callerOf(ctx).sees
	var past []api.SearchResult
	for i, word := range words {
		others := slices.Concat(words[:i], words[i+1:])
		found, err := s.findPast(ctx, v, word, func(job string) bool {
			return sees(job) && !slices.ContainsFunc(others, func(other string) bool { return !match.Text(other, job) })
		})
		past = append(past, found...)
		out.More = out.More || len(found) >= maxSearchedJobs
		if err != nil {
			out.HistoryProblem = err.Error()
			break
		}
	}
	out.Items = slices.Insert(out.Items, 0, past...)
	if len(out.Items) > limit {
		out.Items, out.More = out.Items[:limit], true
	}
}

// findPast returns the task and the run groups with a name that have left the live state.
func (s *handlerDeps) findPast(
	ctx context.Context, v *engine.View, name string, isWanted func(job string) bool,
) (found []api.SearchResult, err error) {
	task, err := s.History.FindTask(ctx, strings.ToLower(name))
	if err != nil {
		return nil, err
	}
	if task != nil && v.Task(task.Id) == nil && isWanted(task.Job) {
		found = append(found, searchResult(search.Match{Kind: api.FoundTask, Record: task, Reason: "id: " + task.Id}))
	}
	// Most words are no group. This query finds that out without listing the jobs.
	runs, next, err := s.History.Runs(ctx, api.HistoryFilter{Group: name, Limit: 1})
	if isNoGroup := len(runs) == 0 && next == ""; err != nil || isNoGroup {
		return found, err
	}
	seen := map[string]bool{}
	filter := api.HistoryFilter{Group: name, Limit: 1, Sees: func(job string) bool {
		return !seen[job] && isWanted(job) && pastWorkflow(v, job) == ""
	}}
	for range maxSearchedJobs {
		runs, _, err := s.History.Runs(ctx, filter)
		if err != nil || len(runs) == 0 {
			return found, err
		}
		job := runs[0].Job
		seen[job] = true
		if isFoundByItsRuns := v.Run(job, runs[0].Id) != nil; isFoundByItsRuns {
			continue
		}
		found = append(found, api.SearchResult{Kind: api.FoundGroup, Title: name, Detail: "runs of " + job,
			Matched: "group: " + name, Path: "/v1/jobs/" + job + "/run-groups?group=" + url.QueryEscape(name)})
	}
	return found, nil
}
