package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
)

// From the start page of one team, a count leads to its jobs, and a mark there leads to the failed run.
func TestUI_LeadsFromACountToTheFailedRun(t *testing.T) {
	w := e2e.StartRacks(t)
	const file = "kind: batch\nretries: 0\nparameters: {code: {}}\nresources: {cpus: 0.05, memory: 16MiB}\n" +
		"command: echo the oven is cold >&2; exit $PARAM_CODE\n"
	bake, cool, foreign := w.JobName("bake"), w.JobName("cool"), "neighbours/test/bake"
	for i, job := range []string{bake, cool, foreign} {
		w.Must("deploy", w.JobFile(fmt.Sprint("job", i), "job: "+job+"\n"+file))
	}
	w.CLI("run", foreign, "--param", "code=1", "--wait")
	b := chromium.NewTab(t, w.URL)
	b.Open("/ui")
	b.AwaitText(foreign)
	b.Do("choose the team", chromedp.SetValue("main [name=team]", w.Team))
	b.AwaitText("Nothing of team " + w.Team + " is failing")

	w.Must("run", bake, "--param", "code=0", "--wait")
	w.CLI("run", bake, "--param", "code=1", "--wait")
	require.NotContains(t, b.AwaitText("1 with a failed run"), foreign, "the page has updated itself, with its filter")

	b.Do("follow the count", chromedp.Click(".counts a"))
	list := b.AwaitText("Instances or runs")
	require.Contains(t, list, bake)
	require.NotContains(t, list, cool)
	require.NotContains(t, list, foreign)
	require.Equal(t, []string{`"●"`, `"✕"`}, chromium.Value[[]string](b,
		`[...document.querySelectorAll('.strip a')].map((a) => getComputedStyle(a, '::before').content)`))
	b.Do("open the newest run", chromedp.Click(".strip a:last-child"))
	b.AwaitText("run of " + bake)
	require.Contains(t, chromium.Value[string](b, `document.querySelector('main strong').innerText`), "the oven is cold")

	b.Open("/ui?team=nobody")
	require.NotContains(t, b.AwaitText("There is no team named “nobody”"), "All is well")
}

// Two instances crash several times each, and fail their deploy.
func TestUI_ShowsOneCauseAndOneHealth(t *testing.T) {
	w := e2e.Begin(t)
	const cause = "the database is gone"
	job := w.JobName("crash")
	w.CLI("deploy", w.JobFile("crash", `
job: JOB
kind: service
instances: 2
command: printf 'the database %s gone\n' is >&2; exit 3
resources: {cpus: 0.05, memory: 16MiB}
restart: {min: 200ms, max: 1m}
update: {retries: 2}
`))
	w.Await(job, "it is down", func() bool {
		j := w.GetJob(job)
		return j.Health == api.HealthDown && j.Attention[0].Reason == api.AttentionTasksFailing
	})
	b := chromium.NewTab(t, w.URL)
	page, start, list := "/ui/jobs/"+job, "/ui?team="+w.Team, "/ui/jobs?team="+w.Team
	task := "/ui/tasks/" + w.GetJob(job).Attention[0].Task
	for _, path := range []string{start, list, page, page + "/deploys/1", task} {
		b.Open(path)
		require.Contains(t, chromium.Value[string](b, `document.querySelector('main strong').innerText`), cause, path)
		text, _, _ := strings.Cut(b.Text(), "Last lines of") // the task's own output
		require.Equal(t, 1, strings.Count(text, cause), "%s:\n%s", path, text)
	}
	// A search with a single match would open that job's page.
	w.Must("deploy",
		w.JobFile("idle", "job: JOB\nkind: batch\ncommand: 'true'\nresources: {cpus: 0.05, memory: 16MiB}\n"))
	for _, path := range []string{start, list, page, "/ui/teams/" + w.Team, "/ui/search?q=" + w.Team + "/"} {
		b.Open(path)
		b.AwaitTrue(`[...document.querySelectorAll('main .state.bad')].some((e) => e.innerText === 'down')`)
	}
}
