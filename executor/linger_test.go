package executor_test

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// batch returns a run after which its executor waits for another task.
func batch(task, command string) *api.Definition {
	d := definition(command)
	d.Task, d.Run, d.Linger = task, "run-of-"+task, api.Duration(time.Hour)
	d.Spec.Kind = api.KindBatch
	return d
}

// launchNext launches another run in the same executor.
func (r *run) launchNext(d *api.Definition) { r.agent.launch(d.Task, marshal(r.t, d)) }

// awaitEnd waits for the last update of a task.
func (r *run) awaitEnd(task string) status {
	r.t.Helper()
	return r.awaitMatch("the end of "+task, func(s status) bool {
		return s.Task.Value == task && s.report.Phase == api.PhaseEnd
	})
}

// shutdown ends a waiting executor.
func (r *run) shutdown() {
	r.t.Helper()
	r.agent.event(object{"type": "SHUTDOWN"})
	require.Equal(r.t, 0, r.exit())
}

func TestLinger_OneRunAfterTheOther(t *testing.T) {
	t.Parallel()
	r := start(t, batch("task-1", "pwd; exit 3"))
	failed := r.awaitEnd("task-1")
	require.Equal(t, "TASK_FAILED", failed.State)
	require.True(t, failed.report.Lingers)
	require.Equal(t, 3, failed.report.ExitCode)

	r.launchNext(batch("task-2", "pwd; echo $HOME $MESOS_SANDBOX $TMPDIR $PERIGEE_TASK; touch tmp/x"))
	finished := r.awaitEnd("task-2")
	require.Equal(t, "TASK_FINISHED", finished.State)
	require.True(t, finished.report.Lingers)
	r.shutdown()
	require.Equal(t, "STARTING/fetch RUNNING/run FAILED/end STARTING/fetch FINISHED/end", r.updates())
	one, two := r.sandbox+"/task-1", r.sandbox+"/task-2"
	require.Equal(t, []string{one, two}, []string{failed.report.Sandbox, finished.report.Sandbox})
	require.Equal(t, one+"\n", r.file("task-1/logs/stdout"))
	require.Equal(t, fmt.Sprintf("%s\n%s %s %s/tmp task-2\n", two, two, two, two), r.file("task-2/logs/stdout"))
	require.FileExists(t, two+"/tmp/x")
}

// A run cannot find files or processes of the previous one, even with the same user.
func TestLinger_RunsAreIsolated(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	const state = `ls; env | grep SECRET; ls /proc/self/fd; umask; ulimit -n; `
	const look = state + `cat ../task-1/secret ../stderr; ls .. ../task-1; exit 0`
	const leave = state +
		`echo key > secret; chmod 777 . secret; export SECRET=1; umask 0; ulimit -n 64; exec 7< secret; trap '' TERM HUP
		setsid sh -c 'echo $$ > daemon; exec sleep 1000' & while ! [ -s daemon ]; do sleep 0.01; done; `
	app := writeArtifact(t, 100)
	first, second := batch("task-1", leave+"exit 0"), batch("task-2", look)
	for _, d := range []*api.Definition{first, second} {
		d.Spec.User, d.Spec.Artifacts = "nobody", []api.Artifact{app}
	}
	r := start(t, first, option{hold: true})
	require.NoError(t, os.Chmod(r.sandbox, 0o750)) // as in Mesos
	r.write("stderr", "the executor's log quotes the first run")
	r.launchNext(first)
	require.True(t, r.awaitEnd("task-1").report.Lingers)
	require.False(t, isAlive(r.pid("task-1/daemon")), "gone before the next run may come")

	r.launchNext(second)
	require.True(t, r.awaitEnd("task-2").report.Lingers)
	r.shutdown()
	require.Contains(t, r.file("task-2/logs/stdout"), "app.bin\nlogs\ntmp\n0\n1\n")
	require.Equal(t, r.file("task-1/logs/stdout"), r.file("task-2/logs/stdout"))
	require.Equal(t, 4, strings.Count(r.file("task-2/logs/stderr"), "Permission denied"))
	require.Equal(t, []string{"daemon", "secret"}, remainingFiles(t, r.sandbox+"/task-1"))
}

func TestLinger_SecondRunIsKilled(t *testing.T) {
	t.Parallel()
	r := start(t, batch("task-1", "true"))
	r.awaitEnd("task-1")
	r.launchNext(batch("task-2", "echo $$ > pid; exec sleep 1000"))
	pid := r.pid("task-2/pid")
	r.agent.kill("task-1", 0) // too late to have an effect
	r.agent.launch("task-3", []byte("{}"))
	require.Equal(t, "this executor runs another task: task-2", r.awaitEnd("task-3").Message)
	r.agent.kill("task-2", -1)
	require.Equal(t, 0, r.exit(), "it does not wait after a kill")
	killed := r.awaitEnd("task-2")
	require.Equal(t, "TASK_KILLED", killed.State)
	require.False(t, killed.report.Lingers)
	require.False(t, isAlive(pid))
}

func TestLinger_OnlyAfterTheMainProcessEndedByItself(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*api.Definition){
		"timeout": func(d *api.Definition) {
			d.Spec.Command, d.Spec.Timeout = "sleep 1000", api.Duration(100*time.Millisecond)
		},
		"setup":   func(d *api.Definition) { d.Spec.Setup = []string{"false"} },
		"fetch":   func(d *api.Definition) { d.Spec.Artifacts = []api.Artifact{{URI: "file:///no/such/file"}} },
		"service": func(d *api.Definition) { d.Linger = 0 },
		"disk":    func(d *api.Definition) { d.Spec.Resources.Disk = api.GiB },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := batch("task-1", "true")
			change(d)
			r := start(t, d)
			require.Equal(t, 0, r.exit())
			require.False(t, r.awaitEnd("task-1").report.Lingers)
		})
	}
	t.Run("old executor", func(t *testing.T) {
		t.Parallel()
		r := start(t, batch("task-1", "true"), option{env: []string{"PERIGEE_LIFETIME=1ns"}})
		require.Equal(t, 0, r.exit())
		require.False(t, r.awaitEnd("task-1").report.Lingers)
	})
}

func TestLinger_ExitsWhenIdle(t *testing.T) {
	t.Parallel()
	d := batch("task-1", "true")
	d.Linger = api.Duration(100 * time.Millisecond)
	r := start(t, d)
	require.Equal(t, 0, r.exit())
	require.True(t, r.awaitEnd("task-1").report.Lingers)
}

func TestLinger_ExitsImmediatelyOnRequest(t *testing.T) {
	t.Parallel()
	for name, report := range map[string]func(*run){
		"shutdown": func(r *run) { r.agent.event(object{"type": "SHUTDOWN"}) },
		"signal":   func(r *run) { require.NoError(r.t, r.cmd.Process.Signal(syscall.SIGTERM)) },
		"no agent": func(r *run) { r.agent.crash() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := start(t, batch("task-1", "true"), option{env: []string{"MESOS_RECOVERY_TIMEOUT=300ms"}})
			r.awaitEnd("task-1")
			r.awaitEventsRead()
			report(r)
			require.Equal(t, 0, r.exit())
		})
	}
}

// An executor that is shutting down ignores further tasks. Mesos reports them as lost, and the scheduler
// retries.
func TestLinger_LaunchAfterTheSignal(t *testing.T) {
	t.Parallel()
	r := start(t, batch("task-1", "true"), option{agent: func(a *fakeAgent) { a.withhold = true }})
	last := r.awaitEnd("task-1")
	require.NoError(t, r.cmd.Process.Signal(syscall.SIGTERM))
	r.eventually("the signal", func() bool { return contains(r.stderr.String(), "received a termination signal") })
	r.launchNext(batch("task-2", "true"))
	r.eventually("the launch", func() bool { return contains(r.stderr.String(), "ignoring LAUNCH of task-2") })
	for _, s := range r.agent.received() {
		r.agent.acknowledge(s)
	}
	require.Equal(t, 0, r.exit())
	require.Equal(t, last, r.agent.received()[len(r.agent.received())-1])
}

// awaitEventsRead waits until the executor has read all events.
func (r *run) awaitEventsRead() {
	r.t.Helper()
	r.agent.kill("marker", -1)
	r.eventually("the executor's reading", func() bool { return contains(r.stderr.String(), "unknown task marker") })
}

func TestLinger_AgentRestartsWhileTheExecutorWaits(t *testing.T) {
	t.Parallel()
	r := start(t, batch("task-1", "true"))
	r.awaitEnd("task-1")
	r.awaitEventsRead()
	r.agent.crash()
	r.agent.listen()
	r.eventually("a second subscription", func() bool { return len(r.agent.subscriptions()) == 2 })
	require.Empty(t, r.agent.subscriptions()[1].Tasks)
	require.Empty(t, r.agent.subscriptions()[1].Updates)

	r.agent.change(func() { r.agent.withhold = true })
	r.launchNext(batch("task-2", "exit 3"))
	r.awaitEnd("task-2")
	r.launchNext(batch("task-3", "exec sleep 1000"))
	r.awaitMatch("task-3 running", func(s status) bool { return s.Task.Value == "task-3" && s.State == "TASK_RUNNING" })
	r.agent.crash()
	r.agent.change(func() { r.agent.withhold = false })
	r.agent.listen()
	r.eventually("a third subscription", func() bool { return len(r.agent.subscriptions()) == 3 })
	second := r.agent.subscriptions()[2]
	require.Len(t, second.Tasks, 2, "the agent acknowledged neither")
	require.Len(t, second.Updates, 5)
	r.agent.kill("task-3", -1)
	require.Equal(t, 0, r.exit())
	require.Equal(t, "TASK_KILLED", r.awaitEnd("task-3").State)
}

// The scheduler sends the next run as soon as it has the last update of the previous one, while the
// executor may still be removing files.
func TestLinger_LaunchDuringCleanup(t *testing.T) {
	t.Parallel()
	files := map[string]string{}
	for i := range 1000 {
		files[fmt.Sprint("lib/", i)] = "x"
	}
	archive := tarball(t, files)
	s := serve(t, content(archive))
	first := batch("task-1", "true")
	first.Spec.Artifacts = []api.Artifact{{URI: s.URL + "/lib.tar.gz", SHA256: digest(archive)}}
	second := batch("task-2", "ls lib | wc -l")
	second.Spec.Artifacts = first.Spec.Artifacts
	r := start(t, first, option{agent: func(a *fakeAgent) {
		a.react = func(s status) {
			if s.Task.Value == "task-1" && s.report.Phase == api.PhaseEnd {
				a.launch(second.Task, marshal(t, second))
			}
		}
	}})
	require.Equal(t, "TASK_FINISHED", r.awaitEnd("task-2").State)
	r.shutdown()
	require.Equal(t, "1000\n", r.file("task-2/logs/stdout"))
	require.NoDirExists(t, r.sandbox+"/task-1/lib")
	require.NoDirExists(t, r.sandbox+"/task-2/lib")
}

func TestLinger_ArtifactsAreFetchedOnce(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	script := []byte("#!/bin/sh\necho $PERIGEE_TASK; echo exit 1 > app\n")
	s := serve(t, content(script))
	cache := publicTempDir(t)
	var r *run
	for _, task := range []string{"task-1", "task-2", "task-3"} {
		d := batch(task, "./app")
		d.Spec.User, d.Spec.Artifacts = "nobody", []api.Artifact{{URI: s.URL + "/app", SHA256: digest(script)}}
		if r == nil {
			r = start(t, d, option{env: []string{"PERIGEE_CACHE=" + cache}})
		} else {
			r.launchNext(d)
		}
		require.Equal(t, "TASK_FINISHED", r.awaitEnd(task).State)
		require.Equal(t, task+"\n", r.file(task+"/logs/stdout"), "not what the run before made of it")
	}
	r.shutdown()
	require.EqualValues(t, 1, s.requests.Load())
}
