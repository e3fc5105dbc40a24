package httpapi_test

import (
	"context"
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/history"
)

// runAndRemove runs and removes a job, and returns its last task and run.
func (w *world) runAndRemove(job string) (task, run string) {
	w.Helper()
	w.put(job, batch)
	written, err := w.StartRuns(ctx, job, []api.NewRun{{Parameters: map[string]string{"n": "7"}}},
		client.WriteOptions{})
	require.NoError(w, err)
	task = w.awaitRunning(job, 1)[0].ID
	w.end(task, 0)
	_, err = w.RemoveJob(ctx, job, client.WriteOptions{})
	require.NoError(w, err)
	require.Nil(w, w.engine.View().Job(job), "the job is gone")
	w.awaitHistory()
	return task, written.Runs[0]
}

func TestHistory_HasWhatLeftTheLiveState(t *testing.T) {
	bubble.Run(t, testHistory_HasWhatLeftTheLiveState)
}
func testHistory_HasWhatLeftTheLiveState(t *testing.T) {
	w := begin(t, withHistory)
	task, run := w.runAndRemove("etl/prod/load")
	require.Nil(t, w.engine.View().Task(task))

	got, err := w.Task(ctx, task)
	require.NoError(t, err)
	require.True(t, got.Archived)
	require.Equal(t, "finished", got.State)
	require.NotEmpty(t, got.Timeline)
	ended, err := w.Run(ctx, "etl/prod/load", run)
	require.NoError(t, err)
	require.True(t, ended.Archived)
	require.Equal(t, map[string]string{"n": "7"}, ended.Parameters)
	d, err := w.Deploy(ctx, "etl/prod/load", 1)
	require.NoError(t, err)
	require.True(t, d.Archived)
	require.Equal(t, "./work", d.Spec.Command)

	runs, err := w.PastRuns(ctx, api.HistoryFilter{Parameters: map[string]string{"n": "7"}})
	require.NoError(t, err)
	require.Len(t, runs.Items, 1)
	require.True(t, runs.Items[0].Archived)
	require.GreaterOrEqual(t, runs.History.Through, w.engine.View().Index)
	tasks, err := w.PastTasks(ctx, api.HistoryFilter{Job: "etl/prod/load", Run: run, Agent: "host-1"})
	require.NoError(t, err)
	require.Equal(t, task, tasks.Items[0].ID)
	events, err := w.PastEvents(ctx, api.HistoryFilter{Job: "etl/prod/load", Types: []string{"job.removed"}})
	require.NoError(t, err)
	require.Len(t, events.Items, 1)
	e, err := w.PastEvent(ctx, events.Items[0].ID)
	require.NoError(t, err)
	require.Equal(t, events.Items[0], *e)

	w.do("GET", "/v1/tasks/none", "").problem(http.StatusNotFound)
	w.do("GET", "/v1/jobs/etl/prod/load/runs/none", "").problem(http.StatusNotFound)
	w.do("GET", "/v1/jobs/etl/prod/load/deploys/9", "").problem(http.StatusNotFound)
	w.do("GET", "/v1/history/runs/etl/prod/load/none", "").problem(http.StatusNotFound)
}

// Lists of live items include the path of older ones in history.
func TestHistory_IsNamedByLists(t *testing.T) { bubble.Run(t, testHistory_IsNamedByLists) }
func testHistory_IsNamedByLists(t *testing.T) {
	w := begin(t, withHistory)
	w.put("etl/prod/load", batch)
	page, err := w.Runs(ctx, "etl/prod/load", client.RunFilter{})
	require.NoError(t, err)
	require.Equal(t, "/v1/history/runs?job=etl/prod/load", page.Older)
	deploys, err := w.Deploys(ctx, "etl/prod/load", 1, "")
	require.NoError(t, err)
	require.Equal(t, "/v1/history/deploys?job=etl/prod/load", deploys.Older)
	require.Equal(t, http.StatusOK, w.do("GET", deploys.Older, "").status)
}

func TestHistory_Pagination(t *testing.T) { bubble.Run(t, testHistory_Pagination) }
func testHistory_Pagination(t *testing.T) {
	w := begin(t, withHistory)
	w.put("etl/prod/load", batch)
	_, err := w.StartRuns(ctx, "etl/prod/load", make([]api.NewRun, 5), client.WriteOptions{})
	require.NoError(t, err)
	for _, task := range w.awaitRunning("etl/prod/load", 5) {
		w.end(task.ID, 0)
	}
	w.awaitHistory()
	seen := map[string]bool{}
	f := api.HistoryFilter{Team: "etl", Limit: 2}
	for pages := 0; ; pages++ {
		page, err := w.PastTasks(ctx, f)
		require.NoError(t, err)
		for i, task := range page.Items {
			require.False(t, seen[task.ID])
			seen[task.ID] = true
			if i > 0 {
				require.False(t, task.EndedAt.After(*page.Items[i-1].EndedAt), "newest first")
			}
		}
		f.Cursor = page.Next
		if f.Cursor == "" {
			require.Equal(t, 2, pages)
			break
		}
	}
	require.Len(t, seen, 5)
}

func TestHistory_RejectsInvalidInput(t *testing.T) { bubble.Run(t, testHistory_RejectsInvalidInput) }
func testHistory_RejectsInvalidInput(t *testing.T) {
	w := begin(t, withHistory)
	for _, c := range []struct{ query, location, wantText string }{
		{"tasks?state=running", "query.state", "finished, failed, killed, lost"},
		{"runs?state=failed,nonsense", "query.state", "is not a final state"},
		{"tasks?from=yesterday", "query.from", "2026-11-21T02:00:00Z"},
		{"tasks?from=2026-11-21T02:00:00Z&to=2026-11-21T02:00:00Z", "query.to", "is not after query.from"},
		{"tasks?job=[", "query.job", "is not a pattern"},
		{"events?type=[", "query.type", "is not a pattern"},
		{"runs?parameter=n", "query.parameter", "is not NAME=VALUE"},
		{"tasks?run=r1&job=etl/*/load", "query.run", "needs the job"},
		{"tasks?cursor=*", "query.cursor", "is not a cursor"},
		{"tasks?cursor=bm9uZQ", "query.cursor", "is not a cursor"},
		{"events?cursor=bm9uZQ", "query.cursor", "is not a cursor"},
		{"events/17", "path.event", "incarnation-index-ordinal"},
		{"tasks?limit=5000", "query.limit", "1000"},
		{"tasks?host=host-1", "query.host", ""},
	} {
		p := w.do("GET", "/v1/history/"+c.query, "").problem(http.StatusUnprocessableEntity)
		require.Len(t, p.Errors, 1, c.query)
		require.Equal(t, c.location, p.Errors[0].Location, c.query)
		require.Contains(t, p.Errors[0].Message, c.wantText, c.query)
	}
}

// If history is absent or down, requests for it report that, and live data is still available.
func TestHistory_Unavailable(t *testing.T) { bubble.Run(t, testHistory_Unavailable) }
func testHistory_Unavailable(t *testing.T) {
	w := begin(t)
	p := w.do("GET", "/v1/history/tasks", "").problem(http.StatusServiceUnavailable)
	require.Contains(t, p.Detail, "history.url is none")
	require.Equal(t, "urn:perigee:no-history", p.Type)
	w.do("GET", "/v1/tasks/none", "").problem(http.StatusNotFound)

	closed, err := history.New(history.Options{
		URL: "sqlite://" + t.TempDir() + "/none/of/these.db", Cluster: "test", Held: w.engine.Held,
	})
	require.NoError(t, err)
	w = begin(t, func(w *world) { w.options.History = closed })
	w.put("web/prod/shop", service)
	task := w.awaitRunning("web/prod/shop", 2)[0].ID
	_, err = w.Task(context.Background(), task)
	require.NoError(t, err)
	p = w.do("GET", "/v1/history/tasks", "").problem(http.StatusServiceUnavailable)
	require.Contains(t, p.Detail, "cannot be read now: it is not open yet")
	p = w.do("GET", "/v1/tasks/none", "").problem(http.StatusServiceUnavailable)
	require.Equal(t, "urn:perigee:history-unavailable", p.Type, "whether there is such a task is not known")
}

// A caller who may not see a job cannot see its history either.
func TestHistory_RespectsAccess(t *testing.T) { bubble.Run(t, testHistory_RespectsAccess) }
func testHistory_RespectsAccess(t *testing.T) {
	w := begin(t, withHistory, withAccess(httpapi.ReadsTeam))
	admin := w.token("admin", "*")
	for _, job := range []string{"web/prod/shop", "etl/prod/load"} {
		require.Equal(t, http.StatusCreated, w.do("PUT", "/v1/jobs/"+job, batch, admin).status)
		require.Equal(t, http.StatusOK, w.do("POST", "/v1/jobs/"+job+"/runs", `{"runs":[{}]}`, admin).status)
	}
	own := map[string]string{}
	for id, job := range w.taskJobs() {
		// Otherwise it could not end.
		if w.engine.View().Task(id).GetState() == record.TaskState_TASK_STATE_RUNNING {
			own[job] = id
		}
	}
	require.Len(t, own, 2, "both run")
	for _, id := range own {
		w.end(id, 0)
	}
	for job := range own {
		w.execute(core.Request{Actor: "test", Op: core.RemoveJob{Job: job}})
	}
	require.Empty(t, w.taskJobs(), "both are gone")
	w.awaitHistory()
	web := w.token("viewer", "web")
	for _, path := range []string{"/v1/tasks/", "/v1/history/tasks/"} {
		require.Equal(t, http.StatusOK, w.do("GET", path+own["web/prod/shop"], "", web).status)
		hidden, none := w.do("GET", path+own["etl/prod/load"], "", web), w.do("GET", path+"none", "", web)
		require.Equal(t, http.StatusNotFound, hidden.status, hidden.body)
		require.Equal(t, none.status, hidden.status)
		require.Equal(t, http.StatusUnauthorized, w.do("GET", path+own["web/prod/shop"], "").status)
	}
	for _, list := range []string{"tasks", "runs", "deploys", "events"} {
		a := w.do("GET", "/v1/history/"+list, "", web)
		require.Equal(t, http.StatusOK, a.status, a.body)
		require.Contains(t, a.body, "web/prod/shop", list)
		require.NotContains(t, a.body, "etl/prod/load", list)
		a = w.do("GET", "/v1/history/"+list+"?team=etl", "", web)
		require.NotContains(t, a.body, "etl/prod/load", list)
		require.Contains(t, w.do("GET", "/v1/history/"+list, "", admin).body, "etl/prod/load")
	}
}

// taskJobs returns the jobs of live tasks, by id of the task.
func (w *world) taskJobs() map[string]string {
	jobs := map[string]string{}
	for _, job := range []string{"web/prod/shop", "etl/prod/load"} {
		w.engine.View().JobTasks(job, "", func(r *record.Task) bool { jobs[r.Id] = job; return true })
	}
	return jobs
}

// Text without a word matches nothing, and is not the same as no text.
func TestHistory_TextWithoutWords(t *testing.T) { bubble.Run(t, testHistory_TextWithoutWords) }
func testHistory_TextWithoutWords(t *testing.T) {
	w := begin(t, withHistory)
	for _, list := range []string{"tasks", "runs", "deploys"} {
		for _, text := range []string{`"`, " ", "-_-", "…"} {
			p := w.do("GET", "/v1/history/"+list+"?text="+url.QueryEscape(text), "").
				problem(http.StatusUnprocessableEntity)
			require.Equal(t, "query.text", p.Errors[0].Location)
		}
		require.Equal(t, http.StatusOK, w.do("GET", "/v1/history/"+list+"?text=%22é%22", "").status)
		require.Equal(t, http.StatusOK, w.do("GET", "/v1/history/"+list+"?text=", "").status)
	}
}
