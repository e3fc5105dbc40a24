package e2e

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

var screenshot = flag.String("screenshot", "", "write the selected test's picture for the docs to this file")

// browser is a tab in Chromium.
type browser struct {
	*testing.T
	ctx context.Context
	url string
}

// chromium is shared by all tests, because starting it takes seconds of CPU time.
var chromium struct {
	once sync.Once
	ctx  context.Context
	err  error
}

func startChromium(path string) {
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.IgnoreCertErrors, chromedp.WindowSize(1280, 900), chromedp.ExecPath(path))
	ctx, _ := chromedp.NewExecAllocator(context.Background(), options...)
	chromium.ctx, _ = chromedp.NewContext(ctx)
	chromium.err = chromedp.Do(chromium.ctx)
}

func closeChromium() error {
	if chromium.ctx == nil || chromium.err != nil {
		return nil
	}
	return chromedp.Cancel(chromium.ctx)
}

// browse opens a tab as a new visitor. It accepts certificates of unknown CAs for url.
func browse(t *testing.T, url string) *browser {
	t.Helper()
	path := testenv.Program(t, "chromium")
	chromium.once.Do(func() { startChromium(path) })
	require.NoError(t, chromium.err)
	ctx, cancel := chromedp.NewContext(chromium.ctx, chromedp.WithNewBrowserContext())
	t.Cleanup(cancel)
	b := &browser{T: t, ctx: ctx, url: url}
	// A deadline on ctx would close the tab later.
	defer time.AfterFunc(timeout, cancel).Stop()
	require.NoError(t, chromedp.Do(ctx, chromedp.EmulateViewport(1280, 900))) // opens the tab for all steps
	return b
}

func (b *browser) do(desc string, steps ...chromedp.Action[chromedp.Void]) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, timeout)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		require.NoError(b, err, "%s; the page says:\n%s", desc, b.text())
	}
}

func (b *browser) open(path string) { b.Helper(); b.do("open "+path, chromedp.Navigate(b.url+path)) }

func (b *browser) text() string {
	ctx, cancel := context.WithTimeout(b.ctx, 10*time.Second)
	defer cancel()
	text, _ := chromedp.Run(ctx, chromedp.Evaluate[string]("document.body.innerText"))
	return text
}

// awaitText waits until the page, or one that it redirects to, shows a text.
func (b *browser) awaitText(text string) {
	b.Helper()
	look := time.NewTicker(100 * time.Millisecond)
	defer look.Stop()
	for late := time.After(timeout); !strings.Contains(b.text(), text); {
		select {
		case <-look.C:
		case <-late:
			require.Fail(b, "the page does not show it", "%q is not in\n%s", text, b.text())
		}
	}
}

// click clicks the link or button with a text.
func (b *browser) click(text string) {
	b.Helper()
	at := fmt.Sprintf(`//*[self::a or self::button][normalize-space()=%q]`, text)
	b.do("click "+text, chromedp.Click(at))
}

func (b *browser) fill(name, value string) {
	b.Helper()
	at := fmt.Sprintf(`dialog [name=%q], main [name=%q]`, name, name)
	b.do("fill "+name, chromedp.SetValue(at, value))
}

// The page shows live how a deploy fails and is rolled back. Then a button scales the job.
func TestUI_ShowsADeployAsItGoes(t *testing.T) {
	w := begin(t)
	if *screenshot != "" {
		w.screenshotDeploy(*screenshot)
		return
	}
	job := w.job("shop")
	w.must("deploy", "-m", "Opening day", w.file("shop", shop))
	b := browse(t, w.url)
	b.open("/ui/jobs/" + job)
	b.awaitText("4/4 ready")
	// It fails only after the page has shown the deploy.
	bad := version("{VERSION: v2, BAD: health}") + "setup: [sleep 3]\n"
	w.must("deploy", "--detach", "-m", "Faster checkout", w.file("shop", bad))
	b.awaitText("deploying")
	b.awaitText("rolled back")
	b.awaitText("4/4 ready")

	b.click("Scale")
	b.fill("instances", "2")
	b.do("scale", chromedp.Click("dialog button"))
	b.awaitText("now has 2 instances")
	b.awaitText("2/2 ready")
}

// screenshotDeploy writes the README's picture: the page of a service halfway through a deploy.
func (w *world) screenshotDeploy(path string) {
	w.Helper()
	w.team = "web" // its jobs are removed at the end
	const job = "web/prod/shop"
	deploy := func(env string, args ...string) {
		file := w.file("shop", strings.Replace(version(env), "job: JOB", "job: "+job, 1))
		w.must(append([]string{"deploy", file, "--yes"}, args...)...)
	}
	deploy("{VERSION: v1}", "--author", "ann", "-m", "Opening day")
	for minute, instances := range []string{"2", "3", "5", "6", "5", "4", "4"} { // the charts have a point for each minute
		w.must("scale", job, instances)
		w.await(job, "the next minute is recorded", func() bool {
			w.requestEndpoints(job, 25)
			past, err := w.UsageHistory(w.ctx, job, time.Now().Add(-time.Hour), time.Time{})
			return err == nil && len(past.Points) > minute
		})
	}
	b := browse(w.T, w.url)
	b.do("crop", chromedp.EmulateViewport(1280, 760))
	b.open("/ui/jobs/" + job)
	b.awaitText("4/4 ready")
	deploy("{VERSION: v2}", "--author", "jenkins", "-m", "Faster checkout", "--detach")
	b.awaitText("step 2 of 2")
	b.saveScreenshot(path)
}

// requestEndpoints sends n requests to each instance of a service, which may be stopping.
func (w *world) requestEndpoints(job string, n int) {
	endpoints, err := w.Endpoints(w.ctx, job)
	require.NoError(w, err)
	for _, e := range endpoints.Endpoints {
		for range n {
			if resp, err := http.Get(fmt.Sprintf("http://%s:%d/", e.Host, e.Ports["http"])); err == nil {
				require.NoError(w, resp.Body.Close())
			}
		}
	}
}

func (b *browser) saveScreenshot(path string) {
	b.Helper()
	png, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
	require.NoError(b, err)
	require.NoError(b, os.WriteFile(path, png, 0o644))
}

// A form with the job's parameters starts a run, and its output can be read in the sandbox.
func TestUI_RunsAJobWithParameters(t *testing.T) {
	w := begin(t)
	job := w.job("sum")
	w.must("deploy", w.file("sum", `
job: JOB
kind: batch
command: echo "the sum of 1 to $PARAM_TO is $((PARAM_TO * (PARAM_TO + 1) / 2))"
resources: {cpus: 0.05, memory: 32MiB, disk: 32MiB, max: {memory: 64MiB}}
parameters:
  to: {type: int, default: "10", description: the last number}
`))
	b := browse(t, w.url)
	b.open("/ui/jobs/" + job + "/runs")
	b.awaitText("There are no runs yet.")
	b.click("Run")
	b.fill("parameter.to", "100")
	b.fill("resources.memory", "1GiB")
	b.do("run", chromedp.Click("dialog button"))
	b.awaitText("is 1GiB, but the job allows at most 64MiB")
	b.fill("resources.memory", "48MiB")
	b.do("run", chromedp.Click("dialog button"))
	b.awaitText("run of " + job)
	b.awaitText("Memory\t48MiB")
	b.awaitText("succeeded")
	runs, err := w.Runs(w.ctx, job, client.RunFilter{})
	require.NoError(t, err)
	require.Len(t, runs.Items, 1)
	b.open("/ui/tasks/" + runs.Items[0].Task)
	b.awaitText("the sum of 1 to 100 is 5050")
	b.click("Files")
	b.click("logs/")
	b.click("logs/stdout")
	b.awaitText("the sum of 1 to 100 is 5050")

	w.must("run", job, "--param", "to=100", "--env", "ROUND=second", "--logs")
	b.open("/ui/jobs/" + job + "/runs")
	b.awaitText("with memory=48MiB")
	b.click("Run again")
	b.awaitText("Starts a run")
	second, err := chromedp.Run(b.ctx,
		chromedp.Evaluate[string](`document.querySelector('dialog [name="parameter.to"]').value`))
	require.NoError(t, err)
	require.Equal(t, "100", second)
	b.fill("parameter.to", "")
	b.do("run", chromedp.Click("dialog button"))
	b.awaitText("The run has started.")
	b.awaitText("ROUND\tsecond")
	b.awaitText("succeeded")
	b.click("Last lines")
	b.awaitText("the sum of 1 to 10 is 55")
}

// A job is edited in the browser: the page explains a mistake, shows the plan, and shows the output of
// the failed deploy.
func TestUI_EditsAJobAndReadsWhyItFailed(t *testing.T) {
	w := begin(t)
	job := w.job("cook")
	w.must("deploy", w.file("cook", `
job: JOB
kind: service
command: for line in $(seq 300); do echo "stirred $line times"; done; exec sleep 1000
env: {API_TOKEN: hush}
resources: {cpus: 0.05, memory: 16MiB}
restart: {min: 200ms, max: 1s}
update: {retries: 0}
`))
	b := browse(t, w.url)
	b.open("/ui/jobs/" + job)
	b.awaitText("1/1 ready")
	b.click("Logs")
	b.awaitText("stirred 300 times") // although nothing more is written

	b.open("/ui/jobs/" + job)
	b.click("Edit and deploy")
	edit := func(from, to string) {
		t.Helper()
		b.awaitText("Job, as YAML")
		_, err := chromedp.Run(b.ctx,
			chromedp.Evaluate[string](
				fmt.Sprintf("spec = document.querySelector('textarea'); spec.value = spec.value.replace(%q, %q)",
					from, to)))
		require.NoError(t, err)
		b.click("Show what would change")
	}
	edit("cpus: 0.05", "cpus: many")
	b.awaitText("resources.cpus")
	edit("cpus: many", "cpus: 0.06")
	b.awaitText("Instances are replaced in 1 step")
	edit("exec sleep 1000", "echo the pan burns >&2; exit 3")
	b.awaitText("\ncommand\t")
	b.fill("message", "More heat")
	b.click("Deploy")
	b.awaitText("rolled back")
	b.awaitText("More heat")
	b.open("/ui/jobs/" + job)
	b.click("Last lines")
	b.awaitText("Last lines of stderr\nthe pan burns")
	b.click("Close")

	b.do("open the task", chromedp.Click(`[data-part=instances] td a`))
	b.awaitText("API_TOKEN\t***")
	b.awaitText("Timeline")
	require.NotContains(t, b.text(), "hush")
}

// Job filters are stored in the URL, several jobs can be paused together, and favorites come first.
func TestUI_ActsOnSeveralJobs(t *testing.T) {
	w := begin(t)
	for _, name := range []string{"one", "two", "three"} {
		w.must("deploy",
			w.file(name, "job: JOB\nkind: batch\ncommand: 'true'\nresources: {cpus: 0.05, memory: 16MiB}\n"))
	}
	b := browse(t, w.url)
	b.open("/ui/jobs/" + w.job("three"))
	b.do("mark", chromedp.Click(".star button"))
	b.awaitText("★")
	b.open("/ui/jobs")
	b.awaitText("Favourites\n★\t" + w.job("three"))
	b.do("filter", chromedp.SendKeys("main [name=team]", w.team+"\r"),
		chromedp.WaitVisible(fmt.Sprintf("main [name=team][value=%q]", w.team)))
	at, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]("location.search"))
	require.NoError(t, err)
	require.Equal(t, "?team="+w.team, at)
	for _, name := range []string{"one", "two"} {
		b.do("choose", chromedp.Click(fmt.Sprintf("[value=%q]", w.job(name))))
	}
	b.click("Pause")
	b.awaitText("2 jobs")
	b.fill("reason", "the store room is full")
	b.do("pause", chromedp.Click("main form button"))
	b.awaitText("2 jobs are paused.")
	for name, paused := range map[string]bool{"one": true, "two": true, "three": false} {
		require.Equal(t, paused, w.getJob(w.job(name)).Paused, name)
	}
	b.open("/ui/jobs") // waits for the scripts
	b.do("ask for the keys", chromedp.KeyEvent("?"))
	b.awaitText("This list")
}

// The log page of a job follows all instances. A search for a port leads to the task that uses it.
func TestUI_FollowsAllInstancesAndFindsAPort(t *testing.T) {
	w := begin(t)
	job := w.job("talk")
	w.must("deploy", w.file("talk", `
job: JOB
kind: service
instances: 4
command: while sleep 0.2; do echo "$PERIGEE_INSTANCE speaks"; done
resources: {cpus: 0.05, memory: 16MiB}
ports: [http]
`))
	b := browse(t, w.url)
	b.open("/ui/jobs/" + job)
	b.click("Logs")
	for instance := range 4 {
		b.awaitText(fmt.Sprintf("%d speaks", instance))
	}
	tasks, err := w.Tasks(w.ctx, client.TaskFilter{Job: job})
	require.NoError(t, err)
	held := tasks.Items[0]
	b.open("/ui/tasks/" + held.ID + "/file?path=logs/stdout")
	lines := strings.Count(b.text(), " speaks")
	require.Eventually(t, func() bool { return strings.Count(b.text(), " speaks") > lines+3 }, timeout,
		100*time.Millisecond, "the file does not grow")
	b.do("search", chromedp.SendKeys(".search input", fmt.Sprint(held.Ports["http"])+"\r"))
	b.awaitText(held.ID + " instance ") // a single match is shown immediately
	b.awaitText("http " + fmt.Sprint(held.Ports["http"]))
}

// A visitor with read permission sees no buttons for changes, and direct requests are rejected.
func TestUI_OffersWhatTheVisitorMayDo(t *testing.T) {
	t.Parallel()
	g := startSecureCluster(t, 1)
	s := g.schedulers[0]
	line, err := s.Stderr.Await(g.ctx, "there is no token yet")
	require.NoError(t, err)
	admin := g.must(s, "", "token", "init", "--code", initCode.FindStringSubmatch(line)[1], "-m", "ann")
	var viewer api.WrittenToken
	require.NoError(t,
		json.Unmarshal([]byte(g.must(s, admin, "token", "create", "*", "viewer", "-m", "reads", "-o", "json")),
			&viewer))
	b := browse(t, s.url)
	b.open("/ui/jobs")
	b.awaitText("Sign in")
	b.fill("token", viewer.Text+"x")
	b.do("sign in", chromedp.Submit("main form"))
	b.awaitText("The token is not valid")
	b.fill("token", viewer.Text)
	b.do("sign in", chromedp.Submit("main form"))
	b.awaitText("No job matches")
	b.open("/ui/schedulers")
	b.awaitText("leader")
	require.NotContains(t, b.text(), "Hand over leadership")
	b.open("/ui/schedulers/do/step-down")
	b.do("step down", chromedp.Submit("main form"))
	b.awaitText("operator")
}

func TestBrowser_CronInWords(t *testing.T) {
	w := begin(t)
	b := browse(t, w.url)
	job := w.job("nightly")
	w.must("deploy", w.file("nightly", `
job: JOB
kind: cron
schedule: {cron: "30 3 * * 1-5", zone: Europe/Berlin}
command: "true"
resources: {cpus: 0.05, memory: 16MiB}
`))
	b.open("/ui/jobs/" + job)
	b.awaitText("30 3 * * 1-5 (Europe/Berlin): Monday to Friday at 03:30")
}
