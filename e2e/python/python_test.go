package python

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// timeout bounds each step, so that only a hang reaches it. In the tier All, one step runs Airflow.
var timeout = testtier.Size(3*time.Minute, 20*time.Minute)

func TestClient(t *testing.T) {
	c := startCluster(t)
	c.env = append(c.env, "PYTHONPATH="+filepath.Join(c.source, "src"))
	t.Run("modules", func(t *testing.T) {
		modules := []string{"openapi", "transport", "timeouts", "client", "reattach", "rendered", "guide"}
		for _, module := range modules {
			t.Run(module, func(t *testing.T) {
				t.Parallel()
				c.unittest(t, module)
			})
		}
	})
	t.Run("failover", func(t *testing.T) { c.unittest(t, "failover") })
}

func TestAirflow(t *testing.T) {
	testtier.Require(t, testtier.All)
	airflow := testenv.Program(t, "airflow")
	c := startCluster(t)
	c.run(t, c.python, "-m", "pip", "wheel", "--no-index", "--no-build-isolation", "--wheel-dir", c.dir, c.source)
	installed := filepath.Join(c.dir, "site-packages")
	c.run(t, c.python, "-m", "pip", "install", "--no-index", "--find-links", c.dir, "--target", installed,
		"perigee-client")
	require.FileExists(t, filepath.Join(installed, "perigee", "py.typed"))
	c.env = append(c.env, "PYTHONPATH="+installed, "TEST_AIRFLOW="+airflow,
		"TEST_AIRFLOW_ADDRESS="+testport.Address(t))
	c.unittest(t, "airflow")
}

// cluster is a simulated Mesos, ZooKeeper and three schedulers.
type cluster struct {
	dir    string // accessible to all users, since tasks may run as other users
	source string // copy of clients/python
	python string
	env    []string // see clients/python/tests/support.py
}

func startCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{python: testenv.Program(t, "python39"), env: program.Environment("")}
	zookeeper := zktest.StartWith(t)
	var err error
	c.dir, err = os.MkdirTemp("", "perigee-python-")
	require.NoError(t, err)
	require.NoError(t, os.Chmod(c.dir, 0o755))
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("logs are in", c.dir)
		} else {
			os.RemoveAll(c.dir)
		}
	})
	// Copying also makes these files inputs of Go's test cache.
	c.source = filepath.Join(c.dir, "python")
	require.NoError(t, os.CopyFS(c.source, os.DirFS("../../clients/python")))
	guide, err := os.ReadFile("../../docs/users/python.md")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(c.dir, "guide.md"), guide, 0o644))

	perigee, err := program.Perigee("../..", c.dir)
	require.NoError(t, err)
	executor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeFile(w, r, perigee+"-executor")
	}))
	t.Cleanup(executor.Close)
	master := testport.Address(t)
	c.start(t, "mesos", master, perigee, "devcluster", "--dir", filepath.Join(c.dir, "mesos"), "--listen", master,
		"--ephemeral", "--allocation-interval", "100ms", "--resources", "cpus:16;mem:16384;disk:40960")

	ca := tlstest.NewAuthority(t, c.dir)
	cert, key := filepath.Join(c.dir, "cert.pem"), filepath.Join(c.dir, "key.pem")
	ca.Issue(cert, key)
	const initCode = "code-of-the-python-tests-0123456789"
	var urls, pids []string
	for i := range 3 {
		name, address := fmt.Sprint("scheduler-", i), testport.Address(t)
		proxy, err := zktest.NewProxy(zookeeper.Address)
		require.NoError(t, err)
		t.Cleanup(proxy.Close)
		p := c.start(t, name, "answers at ", perigee, "scheduler", "--config", os.DevNull, "--new-cluster",
			"--mesos-master", master, "--api-listen", address,
			"--api-tls-cert", cert, "--api-tls-key", key, "--api-tls-ca", ca.File,
			"--access-mode", "token", "--access-init-code", initCode,
			"--journal-url", "zk://"+proxy.Address+"/perigee", "--journal-credentials", "perigee:test",
			"--journal-session-timeout", "1m", "--history-url", "sqlite://"+filepath.Join(c.dir, name+".db"),
			"--executor-url", executor.URL+"/perigee-executor", "--executor-cache-dir", filepath.Join(c.dir, "cache"))
		go func() { // a slow machine could not keep a session that is short enough to wait for
			<-p.Ended
			_ = proxy.Expire() // fails at the end of the test
		}()
		urls, pids = append(urls, "https://"+address), append(pids, strconv.Itoa(p.Cmd.Process.Pid))
	}
	c.env = append(c.env, "PERIGEE_CA="+ca.File)
	token := c.run(t, perigee, "token", "init", "--api", urls[0], "--code", initCode)
	c.env = append(c.env, "PERIGEE_API="+strings.Join(urls, ","), "PERIGEE_TOKEN="+strings.TrimSpace(token),
		"TEST_SCHEDULER_PIDS="+strings.Join(pids, ","), "TEST_DIR="+c.dir)
	return c
}

// start starts a server, and waits until it prints a text.
func (c *cluster) start(t *testing.T, name, ready, path string, args ...string) *program.Process {
	t.Helper()
	p, err := program.Start(c.dir, name, path, args...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.End(context.Background(), syscall.SIGTERM)) })
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	_, err = p.Stdout.Await(ctx, ready)
	require.NoError(t, err, p.Stderr)
	return p
}

// run runs a program in the directory of the Python tests, and returns its stdout.
func (c *cluster) run(t *testing.T, path string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = filepath.Join(c.source, "tests"), c.env, &stderr
	// Interrupted, unittest prints where it hangs, and stops the programs that it has started.
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(os.Interrupt) }, time.Minute
	stdout, err := cmd.Output()
	t.Log(stderr.String())
	require.NoError(t, err, "%s%s", summarizeFailures(stderr.String()), stdout)
	return string(stdout)
}

// lastFrame matches the end of a traceback: the position and source of its innermost frame, and the exception.
var lastFrame = regexp.MustCompile(`(?m)^  File ".*", (.+)\n(?:    .*\n)*(\S.*)`)

// summarizeFailures returns a line for each failed Python test, since the summary of a run omits the test's log.
func summarizeFailures(output string) string {
	var summary strings.Builder
	for _, report := range strings.Split(output, strings.Repeat("=", 70)+"\n")[1:] {
		title, _, _ := strings.Cut(report, "\n")
		var place, exception string
		for _, match := range lastFrame.FindAllStringSubmatch(report, -1) { // the last of chained exceptions counts
			place, exception = match[1], match[2]
		}
		fmt.Fprintf(&summary, "%s: %s: %s\n", title, place, exception)
	}
	return summary.String()
}

func TestSummarizeFailures(t *testing.T) {
	const tests = `import unittest
class T(unittest.TestCase):
    def test_differs(self):
        self.assertEqual(["succeeded"], ["cancelled"])
    def test_passes(self):
        pass
    def test_raises(self):
        try:
            {}["key"]
        except KeyError:
            raise ValueError("second")
`
	cmd := exec.Command(testenv.Program(t, "python39"), "-m", "unittest", "--verbose", "test_t")
	cmd.Dir = t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(cmd.Dir, "test_t.py"), []byte(tests), 0o644))
	output, err := cmd.CombinedOutput()
	require.Error(t, err)
	require.Equal(t, "ERROR: test_raises (test_t.T): line 11, in test_raises: ValueError: second\n"+
		"FAIL: test_differs (test_t.T): line 4, in test_differs: "+
		"AssertionError: Lists differ: ['succeeded'] != ['cancelled']\n", summarizeFailures(string(output)))
}

func (c *cluster) unittest(t *testing.T, module string) {
	t.Helper()
	c.run(t, c.python, "-m", "unittest", "--verbose", "test_"+module)
}
