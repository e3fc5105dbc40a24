package ui_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func TestOutputPage_EndsALongTextAfterALine(t *testing.T) {
	t.Parallel()
	content := strings.Repeat("a whole line\n", 30_000)
	files := []api.Output{{Path: "log", Size: int64(len(content))}}
	text := renderOver(t, "/ui/tasks/t1/outputs?path=log", map[string]any{
		"/v1/tasks/t1/outputs":         api.Outputs{Task: "t1", Files: files},
		"/v1/tasks/t1/outputs/content": content,
	})
	require.True(t, strings.Contains(text, "a whole line\n</pre>"))
	require.True(t, strings.Contains(text, "Download has all"))
}

func TestFilesPage_LeadsUpFromAHiddenDirectory(t *testing.T) {
	t.Parallel()
	for dir, up := range map[string]string{".cache/pip": ".cache", ".cache": "", "a/b./c/": "a%2fb."} {
		text := renderOver(t, "/ui/tasks/t1/files?path="+dir, map[string]any{"/v1/tasks/t1/files": struct{}{}})
		require.Contains(t, text, `?path=`+up+`">..</a>`)
	}
}

func TestTaskPage_SaysThatAnEndedTaskWasStopped(t *testing.T) {
	t.Parallel()
	text := renderOver(t, "/ui/tasks/t1", map[string]any{"/v1/tasks/t1": api.Task{
		ID: "t1", Job: "ci/devel/test", State: "killed", Stopping: "ann killed it", EndedAt: new(time.Now()),
	}})
	require.Contains(t, text, "It was stopped: ann killed it")
}

func TestRunPages_LinkARepeatedRunToItsRerun(t *testing.T) {
	t.Parallel()
	const job = "/jobs/ci/devel/test"
	run := api.Run{Job: "ci/devel/test", ID: "r1", State: "failed", Rerun: &api.LastRerun{ID: "r2", State: "succeeded"}}
	responses := map[string]any{
		"/v1" + job + "/runs": api.Page[api.Run]{Items: []api.Run{run}}, "/v1" + job + "/runs/r1": run,
	}
	const link = `href="/ui` + job + `/runs/r2"`
	list := renderOver(t, "/ui"+job+"/runs", responses)
	require.Contains(t, list, link)
	require.NotContains(t, list, "state bad")
	require.Contains(t, renderOver(t, "/ui"+job+"/runs/r1", responses), link)
	responses["/v1"+job+"/workflow-runs/r1"] = api.WorkflowRun{Run: run, Tasks: []api.TaskProgress{{Name: "load"}}}
	require.Regexp(t, "(?s)"+link+".*Timeline", renderOver(t, "/ui"+job+"/runs/r1", responses))
}

func TestSecretPage_FollowsTheState(t *testing.T) {
	t.Parallel()
	secret := api.StoredSecret{Name: "shop/db"}
	text := renderOver(t, "/ui/secrets/shop/db", map[string]any{"/v1/secrets/shop/db": secret})
	require.Regexp(t, `(?s)<body data-live>.*data-part="secret".*Versions`, text)
}

func TestJobPage_OffersItsUsageAsCSV(t *testing.T) {
	t.Parallel()
	s, _ := newSiteWithPendingJob(t, 1)
	b := s.browse()
	file := b.click(b.open("/ui/jobs/"+pendingJob), "Download CSV")
	require.True(t, strings.HasPrefix(file.text, "team,job,"), file.text)
	require.Equal(t, http.StatusNotFound, b.open("/ui/jobs/web/devel/none/usage.csv").status)
}

func TestPages_SayThatADeployWaitsForAPerson(t *testing.T) {
	t.Parallel()
	s, c := newSiteWithPendingJob(t, 1)
	_, err := c.PauseDeploy(t.Context(), pendingJob, 1, "lunch", client.WriteOptions{})
	require.NoError(t, err)
	b := s.browse()
	for _, path := range []string{"", "/jobs", "/jobs/" + pendingJob, "/jobs/" + pendingJob + "/deploys/1"} {
		text := b.await("/ui"+path, "Deploy 1 is paused").text
		require.Equal(t, 1, strings.Count(text, "lunch"), path)
		require.NotRegexp(t, "All is well|in progress", text, path)
	}
}

func TestAgentPage_ListsSeveralHolds(t *testing.T) {
	t.Parallel()
	freeze := api.AgentHold{State: api.AgentFrozen, By: "bob", At: time.Now(), Reason: "bad disk"}
	drain := api.AgentHold{State: api.AgentDraining, By: "ann", At: time.Now(), Area: "rack=r1", Until: new(time.Now())}
	render := func(holds ...api.AgentHold) string {
		return renderOver(t, "/ui/agents/h1", map[string]any{
			"/v1/agents/h1": api.Agent{ID: "S1", Host: "h1", Hold: &holds[len(holds)-1], Holds: holds},
			"/v1/tasks":     api.Page[api.Task]{},
		})
	}
	require.Regexp(t, `(?s)<h2>Holds.*frozen.*bob.*bad disk.*drained.*rack=r1.*ann`, render(freeze, drain))
	require.NotContains(t, render(freeze), "<h2>Holds")
}
