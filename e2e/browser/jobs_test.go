package browser

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
)

// The page shows live how a deploy fails and is rolled back. Then a button scales the job.
func TestUI_ShowsADeployAsItGoes(t *testing.T) {
	w := e2e.Begin(t)
	if *chromium.Screenshot != "" {
		screenshotDeploy(w, *chromium.Screenshot)
		return
	}
	job := w.JobName("shop")
	w.Must("deploy", "-m", "Opening day", w.JobFile("shop", e2e.Shop))
	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/jobs/" + job)
	b.AwaitText("4/4 ready")
	// It fails only after the page has shown the deploy.
	bad := e2e.ShopVersion("{VERSION: v2, BAD: health}") + "setup: [sleep 3]\n"
	w.Must("deploy", "--detach", "-m", "Faster checkout", w.JobFile("shop", bad))
	b.AwaitText("deploying")
	b.AwaitText("rolled back")
	b.AwaitText("4/4 ready")

	b.Click("Scale")
	b.Fill("instances", "2")
	b.Do("scale", chromedp.Click("dialog button"))
	b.AwaitText("to 2 instances")
	b.AwaitText("2/2 ready")
}

// screenshotDeploy writes the README's picture: the page of a service halfway through a deploy.
func screenshotDeploy(w *e2e.World, path string) {
	w.Helper()
	w.Team = "web" // its jobs are removed at the end
	const job = "web/prod/shop"
	deploy := func(env string, args ...string) {
		file := w.JobFile("shop", strings.Replace(e2e.ShopVersion(env), "job: JOB", "job: "+job, 1))
		w.Must(append([]string{"deploy", file, "--yes"}, args...)...)
	}
	deploy("{VERSION: v1}", "--author", "ann", "-m", "Opening day")
	// The charts have a point for each minute.
	for minute, instances := range []string{"2", "3", "5", "6", "5", "4", "4"} {
		w.Must("scale", job, instances)
		w.Await(job, "the next minute is recorded", func() bool {
			requestEndpoints(w, job, 25)
			past, err := w.UsageHistory(w.Ctx, job, time.Now().Add(-time.Hour), time.Time{})
			return err == nil && len(past.Points) > minute
		})
	}
	b := chromium.NewTab(w.T, w.URL)
	b.Do("crop", chromedp.EmulateViewport(1280, 760))
	b.Open("/ui/jobs/" + job)
	b.AwaitText("4/4 ready")
	deploy("{VERSION: v2}", "--author", "jenkins", "-m", "Faster checkout", "--detach")
	b.AwaitText("step 2 of 2")
	b.SaveScreenshot(path)
}

// requestEndpoints sends n requests to each instance of a service, which may be stopping.
func requestEndpoints(w *e2e.World, job string, n int) {
	endpoints, err := w.Endpoints(w.Ctx, job)
	require.NoError(w, err)
	for _, e := range endpoints.Endpoints {
		for range n {
			if resp, err := http.Get(fmt.Sprintf("http://%s:%d/", e.Host, e.Ports["http"])); err == nil {
				require.NoError(w, resp.Body.Close())
			}
		}
	}
}

// A form with the job's parameters starts a run, and its output can be read in the sandbox.
func TestUI_RunsAJobWithParameters(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("sum")
	w.Must("deploy", w.JobFile("sum", `
job: JOB
kind: batch
command: echo "the sum of 1 to $PARAM_TO is $((PARAM_TO * (PARAM_TO + 1) / 2))"
resources: {cpus: 0.05, memory: 32MiB, disk: 32MiB, max: {memory: 64MiB}}
parameters:
  to: {type: int, default: "10", description: the last number}
`))
	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/jobs/" + job + "/runs")
	b.AwaitText("There are no runs yet.")
	b.Click("Run")
	b.Fill("parameter.to", "100")
	b.Fill("resources.memory", "1GiB")
	b.Do("run", chromedp.Click("dialog button"))
	b.AwaitText("is 1GiB, but the job allows at most 64MiB")
	b.Fill("resources.memory", "48MiB")
	b.Do("run", chromedp.Click("dialog button"))
	b.AwaitText("run of " + job)
	b.AwaitText("Memory\t48MiB")
	b.AwaitText("succeeded")
	runs, err := w.Runs(w.Ctx, job, client.RunFilter{})
	require.NoError(t, err)
	require.Len(t, runs.Items, 1)
	b.Open("/ui/tasks/" + runs.Items[0].Task)
	b.AwaitText("the sum of 1 to 100 is 5050")
	b.Click("Files")
	b.Click("logs/")
	b.Click("logs/stdout")
	b.AwaitText("the sum of 1 to 100 is 5050")

	w.Must("run", job, "--param", "to=100", "--env", "ROUND=second", "--logs")
	b.Open("/ui/jobs/" + job + "/runs")
	b.AwaitText("with memory=48MiB")
	b.Click("Run again")
	b.AwaitText("Starts a run")
	second, err := chromedp.Run(b.Ctx,
		chromedp.Evaluate[string](`document.querySelector('dialog [name="parameter.to"]').value`))
	require.NoError(t, err)
	require.Equal(t, "100", second)
	b.Fill("parameter.to", "")
	b.Do("run", chromedp.Click("dialog button"))
	b.AwaitText("Started the run.")
	b.AwaitText("ROUND\tsecond")
	b.AwaitText("succeeded")
	b.Click("Last lines")
	b.AwaitText("the sum of 1 to 10 is 55")
}

// A job is edited in the browser: the page explains a mistake, shows the plan, and shows the output of
// the failed deploy.
func TestUI_EditsAJobAndReadsWhyItFailed(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("cook")
	w.Must("deploy", w.JobFile("cook", `
job: JOB
kind: service
command: for line in $(seq 300); do echo "stirred $line times"; done; exec sleep 1000
env: {API_TOKEN: hush}
resources: {cpus: 0.05, memory: 16MiB}
restart: {min: 200ms, max: 1s}
update: {retries: 0}
`))
	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/jobs/" + job)
	b.AwaitText("1/1 ready")
	b.Click("Logs")
	b.AwaitText("stirred 300 times") // although nothing more is written

	b.Open("/ui/jobs/" + job)
	b.Click("Edit and deploy")
	edit := func(from, to string) {
		t.Helper()
		b.AwaitText("Job, as YAML")
		_, err := chromedp.Run(b.Ctx,
			chromedp.Evaluate[string](
				fmt.Sprintf("spec = document.querySelector('textarea'); spec.value = spec.value.replace(%q, %q)",
					from, to)))
		require.NoError(t, err)
		b.Click("Show what would change")
	}
	edit("cpus: 0.05", "cpus: many")
	b.AwaitText("resources.cpus")
	edit("cpus: many", "cpus: 0.06")
	b.AwaitText("Instances are replaced in 1 step")
	edit("exec sleep 1000", "echo the pan burns >&2; exit 3")
	b.AwaitText("\ncommand\t")
	b.Fill("message", "More heat")
	b.Click("Deploy")
	b.AwaitText("rolled back")
	b.AwaitText("More heat")
	b.Open("/ui/jobs/" + job)
	b.Click("Last lines")
	b.AwaitText("Last lines of stderr\nthe pan burns")
	b.Click("Close")

	b.Do("open the task", chromedp.Click(`[data-part=instances] td a`))
	b.AwaitText("API_TOKEN\t***")
	b.AwaitText("Timeline")
	require.NotContains(t, b.Text(), "hush")
}

// Job filters are stored in the URL, several jobs can be paused together, and favorites come first.
func TestUI_ActsOnSeveralJobs(t *testing.T) {
	w := e2e.Begin(t)
	for _, name := range []string{"one", "two", "three"} {
		w.Must("deploy",
			w.JobFile(name, "job: JOB\nkind: batch\ncommand: 'true'\nresources: {cpus: 0.05, memory: 16MiB}\n"))
	}
	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/jobs/" + w.JobName("three"))
	b.Do("mark", chromedp.Click(".star button"))
	b.AwaitText("★")
	b.Open("/ui/jobs")
	b.AwaitText("Favourites\n★\t" + w.JobName("three"))
	b.Do("filter", chromedp.SendKeys("main [name=team]", w.Team+"\r"),
		chromedp.WaitVisible(fmt.Sprintf("main [name=team][value=%q]", w.Team)))
	at, err := chromedp.Run(b.Ctx, chromedp.Evaluate[string]("location.search"))
	require.NoError(t, err)
	require.Equal(t, "?team="+w.Team, at)
	for _, name := range []string{"one", "two"} {
		b.Do("choose", chromedp.Click(fmt.Sprintf("[value=%q]", w.JobName(name))))
	}
	b.Click("Pause")
	b.AwaitText("2 jobs")
	b.Fill("reason", "the store room is full")
	b.Do("pause", chromedp.Click("main form button"))
	b.AwaitText("Paused 2 jobs.")
	for name, paused := range map[string]bool{"one": true, "two": true, "three": false} {
		require.Equal(t, paused, w.GetJob(w.JobName(name)).Paused, name)
	}
	b.Open("/ui/jobs") // waits for the scripts
	b.Do("ask for the keys", chromedp.KeyEvent("?"))
	b.AwaitText("This list")
}

// The log page of a job follows all instances. A search for a port leads to the task that uses it.
func TestUI_FollowsAllInstancesAndFindsAPort(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("talk")
	w.Must("deploy", w.JobFile("talk", `
job: JOB
kind: service
instances: 4
command: while sleep 0.2; do echo "$PERIGEE_INSTANCE speaks"; done
resources: {cpus: 0.05, memory: 16MiB}
ports: [http]
`))
	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/jobs/" + job)
	b.Click("Logs")
	for instance := range 4 {
		b.AwaitText(fmt.Sprintf("%d speaks", instance))
	}
	tasks, err := w.Tasks(w.Ctx, client.TaskFilter{Job: job})
	require.NoError(t, err)
	held := tasks.Items[0]
	b.Open("/ui/tasks/" + held.ID + "/file?path=logs/stdout")
	lines := strings.Count(b.Text(), " speaks")
	require.Eventually(t, func() bool { return strings.Count(b.Text(), " speaks") > lines+3 }, e2e.Timeout,
		100*time.Millisecond, "the file does not grow")
	b.Do("search", chromedp.SendKeys(".search input", fmt.Sprint(held.Ports["http"])+"\r"))
	b.AwaitText(held.ID + " instance ") // a single match is shown immediately
	b.AwaitText("http " + fmt.Sprint(held.Ports["http"]))
}

// A visitor with read permission sees no buttons for changes, and direct requests are rejected.
func TestUI_OffersWhatTheVisitorMayDo(t *testing.T) {
	t.Parallel()
	g := e2e.StartSecureCluster(t, 1)
	s := g.Schedulers[0]
	line, err := s.Stderr.Await(g.Ctx, "there is no token yet")
	require.NoError(t, err)
	admin := g.Must(s, "", "token", "init", "--code", e2e.InitCode.FindStringSubmatch(line)[1], "-m", "ann")
	var viewer api.WrittenToken
	require.NoError(t,
		json.Unmarshal([]byte(g.Must(s, admin, "token", "create", "*", "viewer", "-m", "reads", "-o", "json")),
			&viewer))
	b := chromium.NewTab(t, s.URL)
	b.Open("/ui/jobs")
	b.AwaitText("Sign in")
	b.Fill("token", viewer.Text+"x")
	b.Do("sign in", chromedp.Submit("main form"))
	b.AwaitText("The token is not valid")
	b.Fill("token", viewer.Text)
	b.Do("sign in", chromedp.Submit("main form"))
	b.AwaitText("No job matches")
	b.Open("/ui/schedulers")
	b.AwaitText("leader")
	require.NotContains(t, b.Text(), "Hand over leadership")
	b.Open("/ui/schedulers/do/step-down")
	b.AwaitText("operator")
}

func TestBrowser_CronShowsWhatAPauseSkipped(t *testing.T) {
	w := e2e.Begin(t)
	b := chromium.NewTab(t, w.URL)
	job := w.JobName("tick")
	w.Must("deploy", w.JobFile("tick", `
job: JOB
kind: cron
schedule: {cron: "@every 1s"}
command: "true"
resources: {cpus: 0.05, memory: 16MiB}
`))
	b.Open("/ui/jobs/" + job)
	w.Must("pause", job, "--for", "3s")
	b.AwaitText("the job was paused, which skipped these")
}

func TestBrowser_CronInWords(t *testing.T) {
	w := e2e.Begin(t)
	b := chromium.NewTab(t, w.URL)
	job := w.JobName("nightly")
	w.Must("deploy", w.JobFile("nightly", `
job: JOB
kind: cron
schedule: {cron: "30 3 * * 1-5", zone: Europe/Berlin}
command: "true"
resources: {cpus: 0.05, memory: 16MiB}
`))
	b.Open("/ui/jobs/" + job)
	b.AwaitText("30 3 * * 1-5 (Europe/Berlin): Monday to Friday at 03:30")
}
