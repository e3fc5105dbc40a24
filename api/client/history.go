package client

import (
	"cmp"
	"context"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/paging"
)

const historyPath = "/v1/history"

// History returns the progress of the scheduler's history, and any gaps in it.
func (c *Client) History(ctx context.Context) (*api.HistoryState, error) {
	return get[api.HistoryState](ctx, c, historyPath, nil)
}

// PastTasks returns one page of finished tasks, the latest to end first.
func (c *Client) PastTasks(ctx context.Context, f api.HistoryFilter) (*api.HistoryPage[api.Task], error) {
	q := historyQuery(f)
	setParam(q, "agent", f.Agent)
	setParam(q, "host_part", f.HostPart)
	setParam(q, "text", f.Text)
	setParam(q, "run", f.Run)
	return get[api.HistoryPage[api.Task]](ctx, c, historyPath+"/tasks", q)
}

// PastTask returns a finished task with its full timeline.
func (c *Client) PastTask(ctx context.Context, id string) (*api.Task, error) {
	return get[api.Task](ctx, c, historyPath+"/tasks/"+url.PathEscape(id), nil)
}

// PastRuns returns one page of finished runs, the latest to end first.
func (c *Client) PastRuns(ctx context.Context, f api.HistoryFilter) (*api.HistoryPage[api.Run], error) {
	q := historyQuery(f)
	setParam(q, "text", f.Text)
	setParam(q, "actor", f.Actor)
	setParam(q, "actor_part", f.ActorPart)
	setParam(q, "group", f.Group)
	for name, value := range f.Parameters {
		q.Add("parameter", name+"="+value)
	}
	return get[api.HistoryPage[api.Run]](ctx, c, historyPath+"/runs", q)
}

const (
	// historyCursorPrefix begins the cursors of RunsAndPast for the pages that follow the live state.
	historyCursorPrefix = "history:"
	// historyTimeout is how long RunsAndPast delays a page of live runs if history does not respond.
	historyTimeout = 3 * time.Second
)

// RunPage is a page of RunsAndPast.
type RunPage struct {
	api.Page[api.Run]
	// HistoryErr is why the page may lack earlier runs; nil if it does not.
	HistoryErr error
}

// RunsAndPast is like Runs, but continues with the runs that are only in history and ended at or after since. Pass the
// job's CreatedAt to exclude the runs of a removed job with the same name. If history cannot be read, the page that
// ends the live state is the last one, and has HistoryErr.
func (c *Client) RunsAndPast(ctx context.Context, job string, f RunFilter, since time.Time) (*RunPage, error) {
	out, limit := &RunPage{Items: []api.Run{}}, cmp.Or(f.Limit, 100)
	cursor, onlyPast := strings.CutPrefix(f.Cursor, historyCursorPrefix)
	if !onlyPast {
		live, err := c.Runs(ctx, job, f)
		if err != nil {
			return nil, err
		}
		out.Page = *live
		if out.Older == "" || f.State == "waiting" || f.State == "active" {
			return out, nil
		}
		if cursor = ""; len(out.Items) == limit {
			out.Next = historyCursorPrefix
			return out, nil
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, historyTimeout)
		defer cancel()
	}
	filter := api.HistoryFilter{Job: job, Group: f.Group, From: since, States: strings.Fields(f.State)}
	history := paging.History[api.Run]{
		Cursor: func(cursor string) string { return historyCursorPrefix + cursor },
		Read: func(cursor string, limit int) ([]api.Run, string, error) {
			filter.Cursor, filter.Limit = cursor, limit
			page, err := c.PastRuns(ctx, filter)
			if err != nil {
				return nil, "", err
			}
			return page.Items, page.Next, nil
		},
		IsLive:  func(r api.Run) bool { return !r.Archived },
		MayRead: func(reads, _ int) bool { return reads < 4 },
	}
	out.HistoryErr = history.Fill(&out.Page, cursor, limit)
	if out.HistoryErr != nil && onlyPast {
		return nil, out.HistoryErr
	}
	return out, nil
}

// PastRun returns a finished run.
func (c *Client) PastRun(ctx context.Context, job, id string) (*api.Run, error) {
	return getFromHistory[api.Run](ctx, c, "runs", job, url.PathEscape(id))
}

// PastDeploys returns one page of finished deploys without their specs, the latest to end first.
func (c *Client) PastDeploys(ctx context.Context, f api.HistoryFilter) (*api.HistoryPage[api.Deploy], error) {
	q := historyQuery(f)
	setParam(q, "text", f.Text)
	setParam(q, "actor", f.Actor)
	setParam(q, "actor_part", f.ActorPart)
	setParam(q, "workflow", f.Workflow)
	return get[api.HistoryPage[api.Deploy]](ctx, c, historyPath+"/deploys", q)
}

// PastDeploy returns a finished deploy with its spec.
func (c *Client) PastDeploy(ctx context.Context, job string, number uint32) (*api.Deploy, error) {
	return getFromHistory[api.Deploy](ctx, c, "deploys", job, strconv.FormatUint(uint64(number), 10))
}

// PastEvents returns one page of events, newest first.
func (c *Client) PastEvents(ctx context.Context, f api.HistoryFilter) (*api.HistoryPage[api.Event], error) {
	q := historyQuery(f)
	setParam(q, "agent", f.Agent)
	setParam(q, "host_part", f.HostPart)
	setParam(q, "actor", f.Actor)
	setParam(q, "actor_part", f.ActorPart)
	setParam(q, "task", f.Task)
	setParam(q, "run", f.Run)
	setParam(q, "object", f.Object)
	setParam(q, "type", strings.Join(f.Types, ","))
	return get[api.HistoryPage[api.Event]](ctx, c, historyPath+"/events", q)
}

// PastEvent returns the event with an ID.
func (c *Client) PastEvent(ctx context.Context, id string) (*api.Event, error) {
	return get[api.Event](ctx, c, historyPath+"/events/"+url.PathEscape(id), nil)
}

// historyQuery returns the query parameters that all history lists have in common.
func historyQuery(f api.HistoryFilter) url.Values {
	q := listQuery(f.Limit, f.Cursor)
	setParam(q, "job", f.Job)
	setParam(q, "team", f.Team)
	setParam(q, "stage", f.Stage)
	setParam(q, "state", strings.Join(f.States, ","))
	for name, t := range map[string]time.Time{"from": f.From, "to": f.To} {
		if !t.IsZero() {
			q.Set(name, t.Format(time.RFC3339Nano))
		}
	}
	return q
}

func getFromHistory[T any](ctx context.Context, c *Client, resource, job, id string) (*T, error) {
	path, err := jobPath(job)
	if err != nil {
		return nil, err
	}
	return get[T](ctx, c, historyPath+"/"+resource+strings.TrimPrefix(path, "/v1/jobs")+"/"+id, nil)
}
