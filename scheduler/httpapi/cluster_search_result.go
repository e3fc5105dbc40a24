package httpapi

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/query/search"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func searchResult(m search.Match) api.SearchResult {
	out := api.SearchResult{Kind: m.Kind, Matched: m.Reason}
	switch r := m.Record.(type) {
	case *record.Job:
		out.Title, out.Path = r.Key, "/v1/jobs/"+r.Key
	case *record.Agent:
		out.Title, out.Detail, out.Path = r.Host, "agent "+r.Id, "/v1/agents/"+r.Id
	case *record.Task:
		out.Title, out.Detail, out.State, out.Path = r.Id, r.Name(),
			enumName(taskStates, int32(r.State)), "/v1/tasks/"+r.Id
		if r.Host != "" {
			out.Detail += " on " + r.Host
		}
	case *record.Run:
		out.Title, out.State, out.Path = r.Job+"/"+r.Id, enumName(runStates, int32(r.State)),
			"/v1/jobs/"+r.Job+"/runs/"+r.Id
	case *record.Deploy:
		out.Title, out.Detail, out.State = fmt.Sprintf("%s %d", r.Job, r.Number), r.Message,
			enumName(deployStates, int32(r.State))
		out.Path = fmt.Sprintf("/v1/jobs/%s/deploys/%d", r.Job, r.Number)
	}
	return out
}
