package e2e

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
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// withAndWithoutDocker runs a test on both containerizers.
func withAndWithoutDocker(t *testing.T, test func(*world)) {
	t.Parallel()
	t.Run("Mesos", func(t *testing.T) { test(begin(t)) })
	t.Run("Docker", func(t *testing.T) { test(beginExecInDocker(t)) })
}

// beginExecInDocker returns a world whose jobs run in Docker, in an image with a shell and some tools.
func beginExecInDocker(t *testing.T) *world {
	t.Helper()
	requireDocker(t)
	w := sharedDocker.begin(t)
	w.useCommands("sh cat sleep id tr touch stty tty grep nohup setsid")
	return w
}

// useCommands runs the world's jobs in an image with these programs.
func (w *world) useCommands(names string) {
	w.Helper()
	var paths []string
	for name := range strings.FieldsSeq(names) {
		paths = append(paths, "/bin/"+name)
	}
	name, _ := registrytest.Start(w).Push("tools:1", program.ImageWithCommands(w, paths...))
	w.kind = inImage{name: name, docker: true}
}

// startScript starts a script in a task, and returns its first line. done receives the error of Exec.
func (w *world) startScript(ctx context.Context, task, script string, in io.Reader) (line string, done <-chan error) {
	w.Helper()
	out, result := program.NewLines(), make(chan error, 1)
	go func() {
		defer out.End()
		_, err := w.Exec(ctx, task, api.Exec{Command: []string{"sh", "-c", script}},
			client.ExecStreams{In: in, Out: out, Err: out})
		result <- err
	}()
	line, err := out.Await(w.ctx, "")
	if err != nil {
		require.FailNow(w, "the script printed nothing", "%v", <-result)
	}
	return line, result
}

func TestExecInDocker_WithoutAShellOnABridge(t *testing.T) {
	requireDocker(t)
	w := sharedDocker.begin(t)
	w.useCommands("sleep id")
	w.must("deploy", w.file("app", strings.Replace(sleeperJob, "command: sleep 1000",
		"args: [sleep, '1000']\nuser: '4321'\nports: {http: 80}", 1)))
	require.Equal(w, "4321\n", w.must("exec", w.job("app")+"/0", "--", "id", "-u"))
	require.Equal(w, result{127, "", "sh: not found\n"}, w.cli("exec", w.job("app")+"/0", "sh"))
}

func TestExecInDocker_HasTheTasksIsolation(t *testing.T) {
	w := beginExecInDocker(t)
	w.must("deploy", w.file("app", sleeperJob+"network: none\nread_only_root: true\nulimits: {nofile: 123}\n"))
	require.Equal(w, "123\n1\nread-only\n", w.must("exec", w.job("app")+"/0", "--", "sh", "-c",
		"ulimit -n; grep -c : /proc/self/net/dev; touch /file 2>&1 | grep -q Read-only && echo read-only"))
}

func TestExecInDocker_SessionsEndSeparately(t *testing.T) {
	w := beginExecInDocker(t)
	w.execTask()
	job := w.job("app")
	task := w.tasks(job)[0].ID
	const daemon = `echo $(setsid sh -c 'echo $$; exec sleep 1000 >/dev/null 2>&1' &); exec sleep 1000`
	ctx, leave := context.WithCancel(w.ctx)
	defer leave()
	first, _ := w.startScript(ctx, task, daemon, nil)
	second, done := w.startScript(w.ctx, task, daemon, nil)
	leave()
	w.await(job, "the daemon has ended with its client", func() bool { return !w.hasProcess(task, first) })
	require.True(w, w.hasProcess(task, second))
	w.must("kill", task)
	require.ErrorContains(w, <-done, "has ended, and the command with it")
}

// The client's EOF is queued behind its input, so only the scheduler's heartbeats can show that it has left.
func TestExecInDocker_EndsWithAClientWhoseInputIsBlocked(t *testing.T) {
	testtier.Require(t, testtier.All)
	w := beginExecInDocker(t)
	w.execTask()
	job := w.job("app")
	task := w.tasks(job)[0].ID
	ctx, leave := context.WithCancel(w.ctx)
	defer leave()
	in, input := io.Pipe()
	defer input.Close()
	pid, _ := w.startScript(ctx, task, "echo $$; exec sleep 1000", in)
	_, err := input.Write(make([]byte, 256<<10)) // more than a pipe and the window hold
	require.NoError(w, err)
	leave()
	w.must("exec", task, "--", "sh", "-c", "while test -e /proc/"+pid+"; do sleep 0.2; done")
}

func TestExecInDocker_InAWarmContainer(t *testing.T) {
	w := beginExecInDocker(t)
	job := w.job("tests")
	w.must("deploy", w.file("tests", "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\n"+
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
		w.must("run", job)
		w.await(job, "the run is running", func() bool { return w.lastTask(job).State == "running" })
		task := w.lastTask(job)
		require.Equal(w, task.ID+"\n", w.must("exec", task.ID, "--", "sh", "-c", "echo $PERIGEE_TASK"))
		container := filepath.Dir(task.Sandbox)
		if used[container] {
			require.False(w, isSleeping(), "the previous run's command")
			return
		}
		_, done := w.startScript(w.ctx, task.ID, "echo $$; exec sleep "+seconds, nil)
		w.await(job, "the command is running", isSleeping)
		require.NoError(w, os.WriteFile(filepath.Join(task.Sandbox, "stop"), nil, 0o644))
		require.ErrorContains(w, <-done, "has ended")
		w.await(job, "the run has ended", func() bool { return w.lastTask(job).State == "finished" })
		used[container] = true
	}
	require.FailNow(w, "no run reused a container")
}

// proxiedPair is a leader and a standby with access control, behind nginx with TLS.
type proxiedPair struct {
	*world
	leader     *program.Process
	standbyURL string
	env        []string // of clients
}

func startProxiedPair(w *world) *proxiedPair {
	dir := w.TempDir()
	zookeeper, err := zktest.Start(filepath.Join(dir, "zookeeper"), zktest.Options{})
	testenv.Require(w.T, err)
	w.Cleanup(zookeeper.Close)
	authority, cert, key := tlstest.NewAuthority(w, dir), filepath.Join(dir, "cert"), filepath.Join(dir, "key")
	authority.Issue(cert, key)
	public, first, second := testport.Address(w), testport.Address(w), testport.Address(w)
	startProxy(w.T, fmt.Sprintf("listen %s ssl; ssl_certificate %s; ssl_certificate_key %s;", public, cert, key),
		documentedProxy(w.T, "/one", first), documentedProxy(w.T, "/two", second))
	const code = "0123456789abcdefghijklmnop"
	start := func(path, listen string, more ...string) *program.Process {
		s, err := program.Start(built.dir, program.UniqueName("proxied"), built.perigee, append([]string{"scheduler",
			"--config", os.DevNull, "--api-listen", listen, "--api-public-url", "https://" + public + path,
			"--api-tls-ca", authority.File, "--access-mode", "token", "--access-init-code", code,
			"--mesos-master", w.cluster.master, "--mesos-framework-name", w.team, "--mesos-failover-timeout", "1m",
			"--journal-url", "zk://" + zookeeper.Address + "/perigee", "--history-url", "none",
			"--executor-url", "http://" + listen + api.ExecutorPath, // Mesos's fetcher does not trust the authority
			"--executor-cache-dir", filepath.Join(built.dir, "cache")}, more...)...)
		require.NoError(w, err)
		w.Cleanup(func() { require.NoError(w, s.End(w.ctx, syscall.SIGTERM)) })
		require.NoError(w, awaitSchedulerReady(w.ctx, "http://"+listen))
		return s
	}
	p := &proxiedPair{world: w, leader: start("/one", first, "--new-cluster"), standbyURL: "https://" + public + "/two"}
	start("/two", second)
	p.env = append(program.Environment(p.standbyURL), "SSL_CERT_FILE="+authority.File)
	token := regexp.MustCompile(`pgt_\w+`).FindString(p.output("token", "init", "--code", code, "-m", "ann"))
	p.env = append(p.env, "PERIGEE_TOKEN="+token)
	return p
}

func (p *proxiedPair) command(args ...string) *exec.Cmd {
	c := boundedCommand(p, built.perigee, args...)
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
	p := startProxiedPair(beginExecInDocker(t))
	job := p.job("app")
	p.output("deploy", p.file("app", sleeperJob))
	cat, out := p.command("exec", job+"/0", "cat"), program.NewLines()
	cat.Stdout, cat.Stderr = out, out
	input, err := cat.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, cat.Start())
	fmt.Fprintln(input, "before")
	p.awaitLine(out, "before")
	require.Contains(t, p.output("audit", "--operation", "exec-task"), "cat")

	require.NoError(t, p.leader.End(p.ctx, syscall.SIGTERM))
	require.Equal(t, "new\n", p.output("exec", job+"/0", "--", "sh", "-c", "echo new"))
	fmt.Fprintln(input, "after")
	p.awaitLine(out, "after")
	input.Close()
	require.NoError(t, cat.Wait())
}
