package singularity

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	migrate "github.com/perigee-sched/perigee/migrate/singularity"
)

// taskStates maps Perigee's task states to Singularity's.
var taskStates = map[string]string{"pending": "TASK_LAUNCHED", "launching": "TASK_LAUNCHED", "staging": "TASK_STAGING",
	"starting": "TASK_STARTING", "running": "TASK_RUNNING",
	"stopping": "TASK_CLEANING", "killing": "TASK_KILLING", "unreachable": "TASK_UNREACHABLE",
	"finished": "TASK_FINISHED", "failed": "TASK_FAILED", "killed": "TASK_KILLED", "lost": "TASK_LOST"}

// taskEntry is a task in a list.
type taskEntry struct {
	ID      *taskID `json:"taskId"`
	Updated int64   `json:"updatedAt"`
	State   string  `json:"lastTaskState"`
	Run     string  `json:"runId,omitempty"`
}

// toTaskEntry returns a task for a list. runs has the IDs that clients chose.
func (resolver idResolver) toTaskEntry(request string, t *api.Task, runs map[string]string) *taskEntry {
	at := t.CreatedAt.UnixMilli()
	for _, m := range []int64{millis(t.LaunchedAt), millis(t.RunningAt), millis(t.ReadyAt), millis(t.EndedAt)} {
		at = max(at, m)
	}
	return &taskEntry{resolver.toTaskID(request, t), at, taskStates[t.State], cmp.Or(runs[t.Run], t.Run)}
}

// allTasks reads all pages of a list of tasks.
func (c *call) allTasks(f client.TaskFilter) (all []api.Task, _ error) {
	for t, err := range client.All(func(cursor string) (*api.Page[api.Task], error) {
		f.Limit, f.Cursor = 1000, cursor
		return c.Tasks(c.Context(), f)
	}) {
		if err != nil {
			return nil, err
		}
		all = append(all, t)
	}
	return all, nil
}

func (c *call) activeTasks(j *api.Job) ([]api.Task, error) {
	tasks, err := c.allTasks(client.TaskFilter{Job: j.Job})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(tasks, func(t api.Task) bool { return t.LaunchedAt == nil || t.EndedAt != nil }), nil
}

func (c *call) endedTasks(j *api.Job) ([]api.Task, error) {
	tasks, err := c.allTasks(client.TaskFilter{Job: j.Job, Ended: true})
	if err != nil {
		return nil, err
	}
	// There may be no history.
	filter := api.HistoryFilter{Job: j.Job, From: j.CreatedAt, Limit: 1000}
	if past, err := c.PastTasks(c.Context(), filter); err == nil {
		tasks = append(tasks, past.Items...)
	}
	ended := map[string]api.Task{}
	for _, t := range tasks {
		if t.EndedAt != nil {
			ended[t.ID] = t
		}
	}
	return slices.SortedFunc(maps.Values(ended), func(a, b api.Task) int { return b.EndedAt.Compare(*a.EndedAt) }), nil
}

func (c *call) listActiveTasks() (any, error) { return c.searchTasks(c.activeTasks) }

// listPastTasks lists tasks that have ended, by default the newest first.
func (c *call) listPastTasks() (any, error) {
	out, err := c.searchTasks(c.endedTasks)
	slices.SortFunc(out, func(a, b *taskEntry) int {
		return cmp.Or(cmp.Compare(b.Updated, a.Updated), cmp.Compare(b.ID.ID, a.ID.ID))
	})
	if c.FormValue("orderDirection") == "ASC" {
		slices.Reverse(out)
	}
	return paginate(c, out), err
}

// searchTasks filters the tasks of the request in the path or the query, or else of all requests.
func (c *call) searchTasks(list func(*api.Job) ([]api.Task, error)) ([]*taskEntry, error) {
	out := []*taskEntry{}
	if id := cmp.Or(c.pathVar("request"), c.FormValue("requestId")); id != "" {
		j, err := c.findJob(id)
		if hasStatus(err, http.StatusNotFound) && c.pathVar("request") == "" {
			return out, nil
		} else if err != nil {
			return nil, err
		}
		return c.filterTasks(j, list)
	}
	err := c.forEachRequest(func(j *api.Job) error {
		found, err := c.filterTasks(j, list)
		out = append(out, found...)
		return err
	})
	return out, err
}

// isBetween reports whether a time meets the query parameters NAMEAfter and NAMEBefore. Clients send 0 for none.
func (c *call) isBetween(name string, at int64) bool {
	after, _ := strconv.ParseInt(c.FormValue(name+"After"), 10, 64)
	before, _ := strconv.ParseInt(c.FormValue(name+"Before"), 10, 64)
	return at > after && (before == 0 || at < before)
}

// filterTasks returns the tasks from list that match the client's query parameters.
func (c *call) filterTasks(j *api.Job, list func(*api.Job) ([]api.Task, error)) ([]*taskEntry, error) {
	resolver, err := c.newIDResolver(j.Job)
	if err != nil {
		return nil, err
	}
	runs, err := c.runIDs(j)
	if err != nil {
		return nil, err
	}
	tasks, err := list(j)
	if err != nil {
		return nil, err
	}
	out := []*taskEntry{}
	for i := range tasks {
		e := resolver.toTaskEntry(j.Spec.Labels[migrate.RequestLabel], &tasks[i], runs)
		if c.matchesParam("deployId", e.ID.Deploy) && c.matchesParam("runId", e.Run) &&
			cmp.Or(c.pathVar("deploy"), e.ID.Deploy) == e.ID.Deploy &&
			c.isBetween("started", e.ID.Started) && c.isBetween("updated", e.Updated) &&
			c.matchesParam("lastTaskStatus", e.State) && c.matchesParam("host", tasks[i].Host) {
			out = append(out, e)
		}
	}
	return out, nil
}

// matchesParam reports whether a query parameter is absent or equals value.
func (c *call) matchesParam(parameter, value string) bool {
	wanted := c.FormValue(parameter)
	return wanted == "" || wanted == value
}

// paginate returns the requested page of a list. Pages count from 1.
func paginate[T any](c *call, all []T) any {
	count, _ := strconv.Atoi(c.FormValue("count")) // 0 if there is none
	page, _ := strconv.Atoi(c.FormValue("page"))
	if count <= 0 {
		count = 10
	}
	count = min(count, 1000)
	from := min(max(page-1, 0), len(all)) * count
	items := all[min(from, len(all)):min(from+count, len(all))]
	if c.pathVar("metadata") == "" {
		return items
	}
	return object{
		"objects": items, "page": max(page, 1), "dataCount": len(all), "pageCount": (len(all) + count - 1) / count,
	}
}
