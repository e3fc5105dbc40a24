package browser

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
)

// A workflow task fails midway. The run's page shows the failure first, and offers the next actions: read the log,
// rerun from there, or continue without it.
func TestUI_ShowsWhyAWorkflowFailedAndContinues(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("report")
	const task = `, resources: {cpus: 0.05, memory: 16MiB}}`
	definition := func(load string) string {
		return w.JobFile("report", `
job: JOB
kind: workflow
tasks:
  extract: {command: "echo files=a >> $PERIGEE_VALUES; echo files=b >> $PERIGEE_VALUES"`+task+`
  load: {each: {from: extract.files}, command: "`+load+`"`+task+`
  report: {needs: [load], command: "true"`+task+`
`)
	}
	w.Must("deploy", definition("test $PARAM_ITEM = a || { echo the warehouse is full >&2; exit 1; }"))
	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/jobs/" + job)
	b.AwaitText("There are no runs yet.")
	b.Click("Run")
	b.Do("run", chromedp.Click("dialog button"))
	b.AwaitText("load failed in 1 of 2 items")
	b.AwaitText("the warehouse is full")
	b.AwaitText("3 of 3 tasks ended")
	b.AwaitText("Critical path extract → load")
	first := latestRun(w, job)

	b.Do("open a task in the graph", chromedp.Click(`.graph.horizontal a[aria-label^="extract"]`))
	b.AwaitText("files\t[\"a\",\"b\"]")
	b.Do("run again from there", chromedp.Click(`dialog a[href*="do/again"]`))
	b.AwaitText("Runs again: extract, load, report.")
	b.Fill("from", "load")
	b.AwaitText("Runs again: load, report. Keeps the results of extract.")

	w.Must("deploy", definition("true"))
	b.Do("run again", chromedp.Click("dialog button.primary"))
	b.AwaitText("has changed since the form was opened")
	b.Do("confirm the new definition", chromedp.Click("dialog button.primary"))
	b.AwaitText("repeats " + first.ID)
	b.AwaitText("from an earlier run")
	w.Await(job, "it succeeds", func() bool { return latestRun(w, job).State == "succeeded" })

	b.Open("/ui/jobs/" + job + "/runs/" + first.ID)
	repeated := b.AwaitText("The run that counts is " + latestRun(w, job).ID)
	require.NotContains(t, repeated, "Mark as succeeded", "load has succeeded in the rerun")
	b.Open("/ui/jobs/" + job)
	require.Equal(t, 1, b.Count(".matrix .whole td a"), "a run and its rerun share a column")
	require.Equal(t, 1, b.Count(`.matrix td a.good[title^="load"]`), "the rerun counts")
	require.Equal(t, 1, b.Count(".matrix input"), "only the latest run of a chain can be chosen")
	b.Do("choose the run", chromedp.Click(".matrix input"))
	b.Click("Run again")
	b.AwaitText("Runs again: extract, load, report.")
}

// latestRun returns the newest run of a job.
func latestRun(w *e2e.World, job string) api.Run {
	w.Helper()
	runs, err := w.Runs(w.Ctx, job, client.RunFilter{Limit: 1})
	require.NoError(w, err)
	require.NotEmpty(w, runs.Items)
	return runs.Items[0]
}

// Runs for a range of days are added, and shown by the day that they cover. Several are selected together and rerun
// from a task.
func TestUI_FillsARangeAndRepeatsIt(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("daily")
	w.Must("deploy", w.JobFile("daily", `
job: JOB
kind: workflow
schedule: {cron: "@daily", zone: America/New_York}
tasks:
  count: {command: "true", resources: {cpus: 0.05, memory: 16MiB}}
  mail: {needs: [count], command: "true", resources: {cpus: 0.05, memory: 16MiB}}
`))
	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/jobs/" + job)
	b.Click("Backfill")
	b.AwaitText("7 runs: ")
	b.Fill("from", "2026-03-07T01:00")
	b.Fill("to", "2026-03-08T00:00")
	b.Click("Show what would run")
	b.AwaitText("no interval in that range")
	b.Fill("from", "2026-03-07T00:00")
	b.Fill("to", "2026-03-10T00:00")
	b.Fill("limit", "3")
	b.Click("Show what would run")
	b.AwaitText("3 runs: 2026-03-07 00:00 EST, 2026-03-08 00:00 EST, 2026-03-09 00:00 EDT.") // one of them has 23 hours
	b.Do("backfill", chromedp.Click("dialog [data-acts]"))
	b.AwaitText("Added 3 runs.")
	b.AwaitText("3 of 3 finished")

	b.Open("/ui/jobs/" + job)
	days, err := chromedp.Run(b.Ctx, chromedp.Evaluate[string]("document.querySelector('.matrix thead').textContent"))
	require.NoError(t, err)
	require.Equal(t, []string{"7", "Mar8", "Mar9", "Mar"}, strings.Fields(days), "the newest is on the right")
	const choose = `document.querySelectorAll('.matrix input')[%d].dispatchEvent(new MouseEvent('click', {bubbles: true, cancelable: true, shiftKey: %t}))`
	b.Do("choose all", chromedp.Evaluate[chromedp.Void](fmt.Sprintf(choose, 0, false)),
		chromedp.Evaluate[chromedp.Void](fmt.Sprintf(choose, 2, true)))
	require.Equal(t, 3, b.Count(".matrix input:checked"))
	b.Click("Run again")
	b.AwaitText("Runs again in 3 runs: count, mail.") // all have succeeded
	b.Fill("from", "mail")                            // a choice shows its preview by itself
	b.AwaitText("Runs again in 3 runs: mail. Keeps the results of count.")
	b.Do("run again", chromedp.Click("main button.primary"))
	b.AwaitText("Started 3 runs.")
	require.Eventually(t, func() bool { return b.Count(`.matrix .whole td a.good[title*="of 2 runs"]`) == 3 },
		e2e.Timeout, 100*time.Millisecond, "the page does not show that they succeed")
	require.Equal(t, 3, b.Count(".matrix .whole td"), "one column for each date")
}

// Task jobs link to their workflow, and are not in the list of jobs.
func TestUI_KeepsTheJobsOfTasksWithTheirWorkflow(t *testing.T) {
	w := e2e.Begin(t)
	w.Must("deploy", w.JobFile("nightly", `
job: JOB
kind: workflow
tasks:
  tidy: {command: "true", resources: {cpus: 0.05, memory: 16MiB}}
`))
	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/jobs?team=" + w.Team)
	b.AwaitText(w.JobName("nightly"))
	require.NotContains(t, b.Text(), "nightly--tidy")
	tidy := w.JobName("nightly--tidy")
	b.Open("/ui/jobs/" + tidy)
	b.AwaitText("Runs the task tidy of the workflow " + w.JobName("nightly"))
	require.NotContains(t, b.Text(), "Edit and deploy")

	w.Must("run", w.JobName("nightly"), "--wait")
	for query, want := range map[string]string{
		"nightly": w.JobName("nightly"), "tidy": w.JobName("nightly"), "nightly--tidy": tidy,
	} {
		found, err := w.Search(w.Ctx, w.Team+" "+query, 0)
		require.NoError(t, err)
		require.NotEmpty(t, found.Items, query)
		require.Equal(t, want, found.Items[0].Title)
		require.Equal(t, want == tidy, strings.Contains(fmt.Sprint(found.Items), tidy), found.Items)
	}
	b.Open("/ui/jobs/" + tidy + "/runs/" + latestRun(w, tidy).ID)
	b.Click("Run again from here")
	b.AwaitText("Runs again: tidy.")
}

// The guide's run names its failed item and its date, in a browser for which that run began on the day before.
func TestUI_NamesTheFailedItem(t *testing.T) {
	w := e2e.Begin(t)
	if *chromium.Screenshot != "" {
		screenshotWorkflow(w, *chromium.Screenshot)
		return
	}
	w.DeployText(e2e.SalesWithHandler(t))
	for _, name := range []string{"mail.yaml", "report.yaml"} {
		w.DeployText(e2e.GuideFile(t, name))
	}
	sales := w.JobName("sales")
	w.Must("workflow", "backfill", sales, "--from", "2026-01-05", "--to", "2026-01-06")
	run := "/ui/jobs/" + sales + "/runs/" + w.FinishedRun(sales).ID
	b := chromium.NewTab(t, w.URL)
	_, err := chromedp.Call(b.Ctx, emulation.SetTimezoneOverride,
		emulation.SetTimezoneOverrideParams{TimezoneID: "America/New_York"})
	require.NoError(t, err)

	b.Open("/ui/jobs/" + w.JobName("report"))
	require.Regexp(t, `(?s)Upstream.*`+sales, b.Text())
	require.NotContains(t, b.Text(), "Downstream")
	b.Open("/ui/jobs/" + sales)
	require.Regexp(t, `(?s)dates in Europe/Berlin.*5 Jan.*Gaps.*2026-01-05 02:30 to .*Downstream.*`+w.JobName("report"),
		b.Text())
	require.Equal(t, 1, b.Count(`.matrix .blocked[title^="publish: upstream failed"][title*="2026-01-05"]`))
	require.Equal(t, 1, b.Count(`.matrix .bad[title*="failed: transform[apac] (2026-01-05 02:30 CET)"]`))
	b.Click("Fill")
	b.AwaitText("the first for 2026-01-05 02:30 CET")

	b.Click("Cancel")
	b.Open(run)
	b.AwaitText("2026-01-05 02:30 CET")
	require.Equal(t, 2, b.Count(".graph.horizontal .blocked, .timeline .blocked"))
	b.Click("transform[apac]")
	b.AwaitText("Logs of transform[apac]")
	b.AwaitText("no exchange rate for 2026-01-05")
	b.Open(run + "/tasks/publish")
	b.AwaitText("transform failed")
	b.Click("Retry failures")
	b.AwaitText("drop ran afterwards and may have deleted them")
	b.Fill("after_cleanup", "keep them")
	b.AwaitText("For 2026-01-05 02:30 CET.")
	b.AwaitText("Keeps 2 items of transform.")
	b.Do("rerun", chromedp.Click("dialog button.primary"))
	b.AwaitText("repeats ")
	b.Open("/ui/jobs/" + sales + "/runs/" + w.FinishedRun(sales).ID + "/tasks/transform")
	require.Regexp(t, `(?s)Items.*transform\[apac\]\s+failed.*transform\[emea\]\s+succeeded\s+kept`, b.Text())
	b.Click("Mark as succeeded")
	b.Fill("values", "rows=42")
	b.Fill("after_cleanup", "keep them")
	b.Do("mark", chromedp.Click("dialog [data-acts]"))
	b.AwaitText("Marked transform as succeeded.")
	b.AwaitText("marked as succeeded by")
}

// screenshotWorkflow writes the guide's picture: the failed run of its first workflow.
func screenshotWorkflow(w *e2e.World, path string) {
	w.Helper()
	w.Team = "data" // its jobs are removed at the end
	const job = "data/prod/sales"
	w.Must("deploy", "--yes", w.JobFile("sales", e2e.GuideFile(w.T, "sales.yaml")))
	w.Must("workflow", "backfill", job, "--from", "2026-01-05", "--to", "2026-01-06")
	b := chromium.NewTab(w.T, w.URL)
	b.Do("crop", chromedp.EmulateViewport(1280, 740))
	b.Open("/ui/jobs/" + job + "/runs/" + w.FinishedRun(job).ID)
	b.AwaitText("transform[apac]")
	b.SaveScreenshot(path)
}
