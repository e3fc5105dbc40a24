package browser

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// Two schedulers are behind nginx, each below its own path. One gets the path in its requests, and the
// other does not.
func TestBelowAPath(t *testing.T) {
	t.Parallel()
	require.NoError(t, e2e.Shared.Open())
	zookeeper, err := zktest.Start(filepath.Join(t.TempDir(), "zookeeper"), zktest.Options{})
	testenv.Require(t, err)
	t.Cleanup(zookeeper.Close)
	first, second := testport.Address(t), testport.Address(t)
	proxy := e2e.StartProxy(t, e2e.DocumentedProxy(t, "/one", first),
		strings.Replace(e2e.DocumentedProxy(t, "/a/two", second), "http://"+second, "http://"+second+"/", 1))
	const code = "0123456789abcdefghijklmnop"
	start := func(name, path, listen string, more ...string) *e2e.World {
		t.Helper()
		w := e2e.NewWorld(t, proxy+path)
		s, err := program.Start(e2e.Built.Dir, program.UniqueName("below-"+name), e2e.Built.Perigee,
			append([]string{"scheduler", "--config", os.DevNull, "--api-listen", listen,
				"--api-public-url", w.URL, "--access-mode", "token", "--access-init-code", code, "--mesos-master",
				e2e.Shared.Master, "--mesos-framework-name", program.UniqueName("below"),
				"--journal-url", "zk://" + zookeeper.Address + "/perigee", "--history-url", "none",
				"--executor-cache-dir",
				filepath.Join(e2e.Built.Dir, "cache")}, more...)...)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, s.End(w.Ctx, syscall.SIGTERM)) })
		require.NoError(t, e2e.AwaitSchedulerReady(w.Ctx, w.URL))
		return w
	}
	leader := start("one", "/one", first, "--new-cluster")
	standby := start("two", "/a/two", second)
	token := regexp.MustCompile(`pgt_\w+`).FindString(leader.Must("token", "init", "--code", code, "-m", "ann"))
	require.NotEmpty(t, token)

	// The standby forwards writes to the leader, whose agents download the executor through nginx.
	file := standby.JobFile("talk", "job: JOB\nkind: service\ncommand: while sleep 0.2; do echo I speak; done\n"+
		"resources: {cpus: 0.05, memory: 16MiB}\n")
	c := exec.CommandContext(standby.Ctx, e2e.Built.Perigee, "--api", standby.URL, "deploy", file)
	c.Env = append(program.Environment("http://"+testport.Closed(t)), "PERIGEE_TOKEN="+token)
	out, err := c.CombinedOutput()
	require.NoError(t, err, "%s", out)
	// It runs commands itself, once the leader has recorded them.
	c = exec.CommandContext(standby.Ctx, e2e.Built.Perigee, "--api", standby.URL, "exec",
		standby.JobName("talk")+"/0", "cat", "-")
	c.Env, c.Stdin = append(program.Environment("http://"+testport.Closed(t)), "PERIGEE_TOKEN="+token),
		strings.NewReader("through nginx")
	out, err = c.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, "through nginx", string(out))
	resp, err := http.Get(standby.URL + "/openapi.json")
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)

	b := chromium.NewTab(t, standby.URL)
	b.Open("/")
	b.AwaitText("Sign in")
	b.Fill("token", token)
	b.Do("sign in", chromedp.Submit("main form"))
	b.AwaitText("led by " + leader.URL)
	b.Click("Jobs")
	b.Click(standby.JobName("talk"))
	b.Do("mark", chromedp.Click(".star button"))
	b.AwaitText("★")
	b.Click("Scale")
	b.Fill("instances", "2")
	b.Do("scale", chromedp.Click("dialog button"))
	b.AwaitText("to 2 instances")
	b.AwaitText("2/2 ready") // as it happens
	b.Click("Logs")
	b.AwaitText("I speak")
	for _, page := range []string{
		"", "/jobs", "/jobs/" + standby.JobName("talk"), "/jobs/" + standby.JobName("talk") + "/edit",
		"/jobs/" + standby.JobName("talk") + "/logs", "/agents", "/teams", "/tokens", "/schedulers",
		"/search?q=%2Fui", "/nothing",
	} {
		b.Open("/ui" + page)
		outside, err := chromedp.Run(b.Ctx,
			chromedp.Evaluate[[]string](`[...document.querySelectorAll('[href], [src], [action], [formaction]')]
			.flatMap((e) => ['href', 'src', 'action', 'formaction'].map((a) => e.getAttribute(a))).filter((a) => a?.startsWith('/') &&
				!a.startsWith('/a/two/ui') && !a.startsWith('/a/two/docs/'))`))
		require.NoError(t, err)
		require.Empty(t, outside, "links of %s", page)
	}
	b.Open("/docs/users/ui.md") // where Help leads
	b.AwaitText("Perigee manual")
	b.Open("/ui")
	b.Do("sign out", chromedp.Evaluate[chromedp.Void](`document.querySelector('form[action$="sign-out"]').submit()`))
	b.AwaitText("Sign in")
	at, err := chromedp.Run(b.Ctx, chromedp.Evaluate[string]("location.pathname"))
	require.NoError(t, err)
	require.Equal(t, "/a/two/ui/sign-in", at)
}
