package tasks

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// withAndWithoutDocker runs a test on both containerizers.
func withAndWithoutDocker(t *testing.T, test func(*e2e.World)) {
	t.Parallel()
	t.Run("Mesos", func(t *testing.T) { test(e2e.Begin(t)) })
	t.Run("Docker", func(t *testing.T) { test(e2e.BeginExecInDocker(t)) })
}

// startScript starts a script in a task, and returns its first line. done receives the error of Exec.
func startScript(w *e2e.World, ctx context.Context, task, script string, in io.Reader) (line string,
	done <-chan error) {
	w.Helper()
	out, result := program.NewLines(), make(chan error, 1)
	go func() {
		defer out.End()
		_, err := w.Exec(ctx, task, api.Exec{Command: []string{"sh", "-c", script}},
			client.ExecStreams{In: in, Out: out, Err: out})
		result <- err
	}()
	line, err := out.Await(w.Ctx, "")
	if err != nil {
		require.FailNow(w, "the script printed nothing", "%v", <-result)
	}
	return line, result
}

func TestExecInDocker_WithoutAShellOnABridge(t *testing.T) {
	e2e.RequireDocker(t)
	w := e2e.SharedDocker.Begin(t)
	w.UseCommands("sleep id")
	w.Must("deploy", w.JobFile("app", strings.Replace(e2e.SleeperJob, "command: sleep 1000",
		"args: [sleep, '1000']\nuser: '4321'\nports: {http: 80}", 1)))
	require.Equal(w, "4321\n", w.Must("exec", w.JobName("app")+"/0", "--", "id", "-u"))
	require.Equal(w, e2e.Result{Code: 127, Stderr: "sh: not found\n"}, w.CLI("exec", w.JobName("app")+"/0", "sh"))
}

func TestExecInDocker_HasTheTasksIsolation(t *testing.T) {
	w := e2e.BeginExecInDocker(t)
	w.Must("deploy", w.JobFile("app", e2e.SleeperJob+"network: none\nread_only_root: true\nulimits: {nofile: 123}\n"))
	require.Equal(w, "123\n1\nread-only\n", w.Must("exec", w.JobName("app")+"/0", "--", "sh", "-c",
		"ulimit -n; grep -c : /proc/self/net/dev; touch /file 2>&1 | grep -q Read-only && echo read-only"))
}

func TestExecInDocker_SessionsEndSeparately(t *testing.T) {
	w := e2e.BeginExecInDocker(t)
	execTask(w)
	job := w.JobName("app")
	task := w.AllTasks(job)[0].ID
	const daemon = `echo $(setsid sh -c 'echo $$; exec sleep 1000 >/dev/null 2>&1' &); exec sleep 1000`
	ctx, leave := context.WithCancel(w.Ctx)
	defer leave()
	first, _ := startScript(w, ctx, task, daemon, nil)
	second, done := startScript(w, w.Ctx, task, daemon, nil)
	leave()
	w.Await(job, "the daemon has ended with its client", func() bool { return !hasProcess(w, task, first) })
	require.True(w, hasProcess(w, task, second))
	w.Must("kill", task)
	require.ErrorContains(w, <-done, "has ended, and the command with it")
}

// The client's EOF is queued behind its input, so only the scheduler's heartbeats can show that it has left.
func TestExecInDocker_EndsWithAClientWhoseInputIsBlocked(t *testing.T) {
	testtier.Require(t, testtier.All)
	w := e2e.BeginExecInDocker(t)
	execTask(w)
	job := w.JobName("app")
	task := w.AllTasks(job)[0].ID
	ctx, leave := context.WithCancel(w.Ctx)
	defer leave()
	in, input := io.Pipe()
	defer input.Close()
	pid, _ := startScript(w, ctx, task, "echo $$; exec sleep 1000", in)
	_, err := input.Write(make([]byte, 256<<10)) // more than a pipe and the window hold
	require.NoError(w, err)
	leave()
	w.Must("exec", task, "--", "sh", "-c", "while test -e /proc/"+pid+"; do sleep 0.2; done")
}

func TestExecInDocker_InAWarmContainer(t *testing.T) {
	w := e2e.BeginExecInDocker(t)
	job := w.JobName("tests")
	w.Must("deploy", w.JobFile("tests", "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\n"+
		"command: until test -e stop; do sleep 0.05; done\n"))
	// Each run has its own PID namespace, so only the machine's shows what an earlier one has left.
	seconds, used := fmt.Sprint(time.Now().UnixMicro()%1e9+1e6), map[string]bool{}
	isSleeping := func() bool {
		files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
		return slices.ContainsFunc(files, func(file string) bool {
			args, _ := os.ReadFile(file)
			return string(args) == "sleep\x00"+seconds+"\x00"
		})
	}
	for range 10 {
		w.Must("run", job)
		w.Await(job, "the run is running", func() bool { return w.LastTask(job).State == "running" })
		task := w.LastTask(job)
		require.Equal(w, task.ID+"\n", w.Must("exec", task.ID, "--", "sh", "-c", "echo $PERIGEE_TASK"))
		container := filepath.Dir(task.Sandbox)
		if used[container] {
			require.False(w, isSleeping(), "the previous run's command")
			return
		}
		_, done := startScript(w, w.Ctx, task.ID, "echo $$; exec sleep "+seconds, nil)
		w.Await(job, "the command is running", isSleeping)
		require.NoError(w, os.WriteFile(filepath.Join(task.Sandbox, "stop"), nil, 0o644))
		require.ErrorContains(w, <-done, "has ended")
		w.Await(job, "the run has ended", func() bool { return w.LastTask(job).State == "finished" })
		used[container] = true
	}
	require.FailNow(w, "no run reused a container")
}

// proxiedPair is a leader and a standby with access control, behind nginx with TLS.
type proxiedPair struct {
	*e2e.World
	leader     *program.Process
	standbyURL string
	env        []string // of clients
}

func startProxiedPair(w *e2e.World) *proxiedPair {
	dir := w.TempDir()
	zookeeper, err := zktest.Start(filepath.Join(dir, "zookeeper"), zktest.Options{})
	testenv.Require(w.T, err)
	w.Cleanup(zookeeper.Close)
	authority, cert, key := tlstest.NewAuthority(w, dir), filepath.Join(dir, "cert"), filepath.Join(dir, "key")
	authority.Issue(cert, key)
	public, first, second := testport.Address(w), testport.Address(w), testport.Address(w)
	e2e.StartProxy(w.T, fmt.Sprintf("listen %s ssl; ssl_certificate %s; ssl_certificate_key %s;", public, cert, key),
		e2e.DocumentedProxy(w.T, "/one", first), e2e.DocumentedProxy(w.T, "/two", second))
	const code = "0123456789abcdefghijklmnop"
	start := func(path, listen string, more ...string) *program.Process {
		s, err := program.Start(e2e.Built.Dir, program.UniqueName("proxied"), e2e.Built.Perigee,
			append([]string{"scheduler",
				"--config", os.DevNull, "--api-listen", listen, "--api-public-url", "https://" + public + path,
				"--api-tls-ca", authority.File, "--access-mode", "token", "--access-init-code", code,
				"--mesos-master", w.Cluster.Master, "--mesos-framework-name", w.Team, "--mesos-failover-timeout", "1m",
				"--journal-url", "zk://" + zookeeper.Address + "/perigee", "--history-url", "none",
				"--executor-url", "http://" + listen + api.ExecutorPath, // Mesos's fetcher does not trust the authority
				"--executor-cache-dir", filepath.Join(e2e.Built.Dir, "cache")}, more...)...)
		require.NoError(w, err)
		w.Cleanup(func() { require.NoError(w, s.End(w.Ctx, syscall.SIGTERM)) })
		require.NoError(w, e2e.AwaitSchedulerReady(w.Ctx, "http://"+listen))
		return s
	}
	p := &proxiedPair{World: w, leader: start("/one", first, "--new-cluster"), standbyURL: "https://" + public + "/two"}
	start("/two", second)
	p.env = append(program.Environment(p.standbyURL), "SSL_CERT_FILE="+authority.File)
	token := regexp.MustCompile(`pgt_\w+`).FindString(p.output("token", "init", "--code", code, "-m", "ann"))
	p.env = append(p.env, "PERIGEE_TOKEN="+token)
	return p
}

func (p *proxiedPair) command(args ...string) *exec.Cmd {
	c := e2e.BoundedCommand(p, e2e.Built.Perigee, args...)
	c.Env = p.env
	return c
}

func (p *proxiedPair) output(args ...string) string {
	p.Helper()
	out, err := p.command(args...).CombinedOutput()
	require.NoError(p, err, "%s", out)
	return string(out)
}

func TestExecInDocker_ThroughAStandbySurvivesTheLeader(t *testing.T) {
	testtier.Require(t, testtier.All)
	p := startProxiedPair(e2e.BeginExecInDocker(t))
	job := p.JobName("app")
	p.output("deploy", p.JobFile("app", e2e.SleeperJob))
	cat, out := p.command("exec", job+"/0", "cat"), program.NewLines()
	cat.Stdout, cat.Stderr = out, out
	input, err := cat.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, cat.Start())
	fmt.Fprintln(input, "before")
	p.AwaitLine(out, "before")
	require.Contains(t, p.output("audit", "list", "--operation", "exec-task"), "cat")

	require.NoError(t, p.leader.End(p.Ctx, syscall.SIGTERM))
	require.Equal(t, "new\n", p.output("exec", job+"/0", "--", "sh", "-c", "echo new"))
	fmt.Fprintln(input, "after")
	p.AwaitLine(out, "after")
	input.Close()
	require.NoError(t, cat.Wait())
}
