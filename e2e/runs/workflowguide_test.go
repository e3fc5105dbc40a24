package runs

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
)

// tasksByState returns the names of a run's tasks in each state.
func tasksByState(r *api.WorkflowRun) map[string]string {
	names := map[string]string{}
	for _, t := range r.Tasks {
		names[t.State] = strings.TrimSpace(names[t.State] + " " + t.Name)
	}
	return names
}

func TestWorkflowGuide_RepairsARun(t *testing.T) {
	w := e2e.Begin(t)
	sales, report := w.JobName("sales"), w.JobName("report")
	for _, name := range []string{"sales.yaml", "mail.yaml", "report.yaml"} {
		w.DeployText(e2e.GuideFile(t, name))
	}
	for _, job := range []string{sales, report} {
		require.Contains(t, w.Must("workflow", "backfill", job, "--from", "2026-01-05", "--to", "2026-01-06"),
			"Started 1 run, for 2026-01-05")
	}
	r, run := w.FinishedRun(sales), sales+"/2026-01-05"
	require.Equal(t, map[string]string{"succeeded": "create extract drop", "failed": "transform",
		"upstream_failed": "publish"}, tasksByState(r))
	require.Regexp(t, `^transform\[apac\] failed: `, r.Reason)
	require.Contains(t, w.Must("workflow", "show", run), "2026-01-05 02:30 to 2026-01-06 02:30 Europe/Berlin")
	require.Contains(t, w.Must("status", sales), "In task `transform`, the command exited with status 1")
	require.Regexp(t, `NOTE\n2 +apac +failed`, w.Must("workflow", "items", run, "transform"))
	require.Contains(t, w.Must("logs", "--stderr", run+"/transform"), "no exchange rate for 2026-01-05\n")
	require.Contains(t, w.Must("logs", "--stderr", sales+"--transform"), "no exchange rate for ")
	require.Contains(t, w.Must("logs", "--stderr", run), "transform[apac] │ no exchange rate for 2026-01-05\n")
	require.Contains(t, w.Must("workflow", "gaps", sales),
		"perigee workflow backfill "+sales+" --from 2026-01-05T02:30:00+01:00")
	require.Contains(t, w.Must("explain", report), "due at 2026-01-06 02:30 CET, which has not succeeded")

	require.Contains(t, w.Must("rerun", sales+"/"+r.ID, "--plan"), "1 run would be repeated")
	require.Contains(t, w.Must("rerun", sales, "--group", r.Group, "--plan"), r.ID)
	require.Contains(t, w.Must("run", "show", sales+"/"+r.ID), "transform[apac] failed")
	require.Contains(t, w.Must("workflow", "list"), sales)

	w.DeployText(regexp.MustCompile(`.*= apac.*\n`).ReplaceAllString(e2e.GuideFile(t, "sales.yaml"), ""))
	require.Regexp(t, `create transform publish drop +extract +-\n`, w.Must("workflow", "rerun", run, "--wait"))
	require.Contains(t, w.Must("workflow", "show", run), "state       succeeded")
	require.Equal(t, "succeeded", w.FinishedRun(sales).State)
	require.Equal(t, "published [\"42\",\"42\",\"42\"]\n", w.Must("logs", run+"/publish"))
	require.Regexp(t, `^dropped staging-`+strings.ToLower(r.ID)+`-\w{10}\n`, w.Must("logs", run+"/drop"),
		"a rerun has the first run's names")
	require.Equal(t, "succeeded", w.FinishedRun(report).State)
	require.Equal(t, "send │ sent the report for 2026-01-05\n", w.Must("logs", report+"/2026-01-05"))
}

// Without a teardown, the user says whether the handler has deleted what has succeeded.
func TestWorkflowGuide_RepairsARunWithAHandler(t *testing.T) {
	w := e2e.Begin(t)
	sales := w.JobName("sales")
	w.DeployText(e2e.SalesWithHandler(t))
	w.Must("workflow", "backfill", sales, "--from", "2026-01-05", "--to", "2026-01-06")
	failed, run := w.FinishedRun(sales), sales+"/2026-01-05"

	w.DeployText(regexp.MustCompile(`.*= apac.*\n`).ReplaceAllString(e2e.SalesWithHandler(t), ""))
	refused := w.CLI("workflow", "rerun", run, "--wait")
	require.NotZero(t, refused.Code)
	require.Contains(t, refused.Stderr, "drop ran afterwards")
	require.Regexp(t, `transform publish drop +create extract, 2 items of transform +-\n`,
		w.Must("workflow", "rerun", run, "--after-cleanup", "keep", "--wait"))
	require.Empty(t, w.Must("logs", run+"/transform[emea]"), "a kept item has its log in the earlier run")

	require.Regexp(t, `create extract transform publish drop +- +-\n`,
		w.Must("workflow", "rerun", sales+"/"+failed.ID, "--task", "create", "--task", "extract", "--wait"))
}

func TestWorkflowGuide_CleansUp(t *testing.T) {
	w := e2e.Begin(t)
	export := w.JobName("export")
	w.DeployText(e2e.GuideFile(t, "export.yaml"))
	logs := w.Must("run", export, "--logs")
	replica := "replica-" + strings.ToLower(w.FinishedRun(export).ID) + `-\w{10}`
	require.Regexp(t, `(?s)created `+replica+`\n.*exported from `+replica+`.*dropped `+replica+`, outcome succeeded\n`, logs)
}

func TestWorkflowGuide_Branches(t *testing.T) {
	w := e2e.Begin(t)
	w.DeployText(e2e.GuideFile(t, "sync.yaml"))
	require.Equal(t, "merge │ merged 1000 rows\n", w.Must("run", w.JobName("sync"), "--param", "mode=full", "--logs"))
	require.Equal(t, map[string]string{"succeeded": "choose full merge", "skipped": "incremental alert"},
		tasksByState(w.FinishedRun(w.JobName("sync"))))
}
