package httpapi_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/history"
)

func (w *world) jobsOfPastTasks(f api.HistoryFilter) (jobs []string) {
	w.Helper()
	page, err := w.PastTasks(ctx, f)
	require.NoError(w, err)
	for _, task := range page.Items {
		jobs = append(jobs, task.Job)
	}
	return jobs
}

func TestHistory_ForgivesFilters(t *testing.T) { bubble.Run(t, testHistory_ForgivesFilters) }
func testHistory_ForgivesFilters(t *testing.T) {
	const load, loader = "etl/prod/load", "etl/prod/load--fast"
	w := begin(t, withHistory)
	w.runAndRemove(load)
	w.runAndRemove(loader)
	for _, f := range []api.HistoryFilter{{Job: " LOAD"}, {Job: "etl/*"}, {Team: "ETL "}, {HostPart: "HOST-"}} {
		require.ElementsMatch(t, []string{load, loader}, w.jobsOfPastTasks(f), "%+v", f)
	}
	require.Equal(t, []string{load}, w.jobsOfPastTasks(api.HistoryFilter{Job: load}), "a full name is exact")
	require.Empty(t, w.jobsOfPastTasks(api.HistoryFilter{Job: "shop"}))
	require.Empty(t, w.jobsOfPastTasks(api.HistoryFilter{HostPart: "other"}))
	require.Empty(t, w.jobsOfPastTasks(api.HistoryFilter{Agent: "host-"}), "programs name whole hosts")
}

func TestHistory_FindsTheTasksOfAWorkflow(t *testing.T) {
	bubble.Run(t, testHistory_FindsTheTasksOfAWorkflow)
}
func testHistory_FindsTheTasksOfAWorkflow(t *testing.T) {
	const workflow, task = "etl/prod/daily", "etl/prod/daily--load"
	w := begin(t, withHistory)
	w.runAndRemove(workflow + "-report")
	w.put(workflow, `{"kind":"workflow","tasks":{"load":{"command":"./load","resources":{"cpus":1,"memory":"64MiB"}}}}`)
	_, err := w.StartRuns(ctx, workflow, []api.NewRun{{}}, client.WriteOptions{})
	require.NoError(t, err)
	w.end(w.awaitRunning(task, 1)[0].ID, 0)
	w.awaitHistory()
	require.Equal(t, []string{task}, w.jobsOfPastTasks(api.HistoryFilter{Job: workflow}))

	_, err = w.RemoveJob(ctx, workflow, client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, []string{task}, w.jobsOfPastTasks(api.HistoryFilter{Job: workflow}), "after its removal")
}

func TestAudit_ForgivesFilters(t *testing.T) {
	for name, setUp := range map[string]func(*world){"in memory": func(*world) {}, "in history": withHistory} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				w := begin(t, setUp, withSecretKeys, withAccess(httpapi.ReadsTeam))
				_, ann := w.tokenOf(&record.Token{Role: "admin", Team: "*", Description: "Ann Lee"})
				other, outsider := w.token("admin", "*"), w.token("operator", "shop")
				w.do("PUT", "/v1/jobs/web/prod/hello", service, ann)
				for _, secret := range []string{"web/database", "web/mail"} {
					a := w.do("POST", "/v1/secrets/"+secret, `{"fields":{"password":"x"}}`, other)
					require.Equal(t, http.StatusCreated, a.status, a.body)
				}
				if w.options.History != nil {
					w.awaitHistory()
				}
				for _, query := range []string{"?actor_part=+ann", "?job=Hello", "?secret=Data"} {
					require.Len(t, w.auditLog(query, other), 1, query)
					require.Empty(t, w.auditLog(query, outsider), query)
				}
				require.Empty(t, w.auditLog("?actor=Ann", other), "programs name whole actors")
				require.Equal(t, "web/database", w.auditLog("?secret=data", other)[0].Object)
			})
		})
	}
}

func TestSearch_FindsWhatOnlyHistoryHas(t *testing.T) {
	bubble.Run(t, testSearch_FindsWhatOnlyHistoryHas)
}
func testSearch_FindsWhatOnlyHistoryHas(t *testing.T) {
	const job = "ci/prod/test"
	w := begin(t, withHistory)
	w.put(job, batch)
	_, err := w.StartRuns(ctx, job, []api.NewRun{{Group: "Build-7"}}, client.WriteOptions{})
	require.NoError(t, err)
	task := w.awaitRunning(job, 1)[0].ID
	w.end(task, 0)
	_, err = w.RemoveJob(ctx, job, client.WriteOptions{})
	require.NoError(t, err)
	w.awaitHistory()
	search := func(query string) api.SearchResults { return read[api.SearchResults](w, "/v1/search?q="+query) }
	for query, kind := range map[string]api.Found{"Build-7": api.FoundGroup, "ci+Build-7": api.FoundGroup,
		task: api.FoundTask} {
		found := search(query).Items
		require.Len(t, found, 1, query)
		require.Equal(t, kind, found[0].Kind)
		require.Equal(t, http.StatusOK, w.do("GET", found[0].Path, "").status)
	}
	require.Empty(t, search("shop+Build-7").Items)

	closed, err := history.New(history.Options{
		URL: "sqlite://" + t.TempDir() + "/none/history.db", Cluster: "test", Held: w.engine.Held,
	})
	require.NoError(t, err)
	w = begin(t, func(w *world) { w.options.History = closed })
	require.Contains(t, search("Build-7").HistoryProblem, "cannot be read now")
}
