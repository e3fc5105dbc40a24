package httpapi

import (
	"cmp"
	"context"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/query/search"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const maxSearchResults, maxSearchWords = 50, 8

type searchInput struct {
	ReadParams
	Query string `query:"q" maxLength:"255" doc:"Words that must all match: part of a job's name, a host, a port, the beginning of a task's ID or of a git hash, …"`
	Limit int    `query:"limit" minimum:"1" maximum:"50" default:"50" doc:"How many matches to return at most"`
}

// clusterHandlers handles reads about the whole cluster.
type clusterHandlers struct {
	*handlerDeps
	searchIndex *search.Index
	files       fileHandlers
}

func (s clusterHandlers) search(
	ctx context.Context, v *engine.View, in *searchInput,
) (*opResponse[api.SearchResults], error) {
	words := strings.Fields(strings.ToLower(in.Query))
	if n := len(words); n == 0 || n > maxSearchWords {
		return nil, invalidInput("query.q", in.Query, "has %d words: it must have from 1 to %d", n, maxSearchWords)
	}
	found, more := s.searchIndex.Find(v, search.Query{
		Words: words, Sees: callerOf(ctx).sees, Limit: cmp.Or(in.Limit, maxSearchResults),
		Builds: func(r *record.Job) []string { return s.buildsOf(v, r, s.finder.FactsOf(v, r)).Terms },
	})
	out := reply(api.SearchResults{Items: make([]api.SearchResult, len(found)), More: more})
	for i, m := range found {
		out.Body.Items[i] = searchResult(m)
		if job, isJob := m.Record.(*record.Job); isJob {
			out.Body.Items[i].Health = s.healthOf(v, job)
		}
	}
	s.addPastMatches(ctx, v, strings.Fields(in.Query), cmp.Or(in.Limit, maxSearchResults), &out.Body)
	return out, nil
}
