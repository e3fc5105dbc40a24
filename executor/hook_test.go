package executor_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

func withHooks(d *api.Definition, hooks ...api.Hook) *api.Definition {
	for i := range hooks {
		if hooks[i].Name == "" {
			hooks[i].Name = string(rune('x' + i))
		}
	}
	d.Spec.After = hooks
	return d
}

func TestHooks_RunWhateverTheOutcome(t *testing.T) {
	t.Parallel()
	const printOutcome = `echo "$PERIGEE_OUTCOME $PERIGEE_EXIT_STATUS: $PERIGEE_MESSAGE"; cat logs/stdout`
	for name, test := range map[string]struct {
		change func(*api.Definition)
		kill   bool
		want   string
	}{
		"finished": {func(*api.Definition) {}, false, `^finished 0: exited with status 0 after \S+\nmain\n$`},
		"failed": {func(d *api.Definition) { d.Spec.Command += "; echo boom >&2; exit 3" }, false,
			`^failed 3: exited with status 3 after \S+; its last line on stdout: main; ` +
				`its last line on stderr: boom\nmain\n$`},
		"killed": {func(d *api.Definition) { d.Spec.Command += "; exec sleep 1000" }, true,
			`^killed 143: stopped: killed by SIGTERM \S+ after SIGTERM\nmain\n$`},
		"setup": {func(d *api.Definition) { d.Spec.Setup = []string{"echo main; exit 4"} }, false,
			`^failed 1: setup step 1 of 1 .*: exited with status 4 after \S+\nmain\n$`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := withHooks(definition("echo main"), api.Hook{Command: printOutcome})
			test.change(d)
			r := start(t, d)
			if test.kill {
				r.eventually("the main process", func() bool { return r.file("logs/stdout") != "" })
				r.agent.kill("task-1", -1)
			}
			require.Equal(t, 0, r.exit())
			require.Regexp(t, test.want, r.file("logs/x/stdout"))
			require.Equal(t, "x finished", r.states())
		})
	}
}

func TestHooks_ThatFailOrHangDoNotChangeTheOutcome(t *testing.T) {
	t.Parallel()
	r := start(t, withHooks(definition("true"),
		api.Hook{Command: "echo no bucket >&2; exit 2"},
		api.Hook{Command: "exec sleep 1000", Timeout: api.Duration(50 * time.Millisecond)},
		api.Hook{Command: "printf x >> tries; grep xx tries", Retries: 1}))
	require.Equal(t, 0, r.exit())
	require.Regexp(t,
		`^exited with status 0 after \S+; hook x: exited with status 2 after \S+; its last line on stderr: no bucket; hook y: killed: it was still running after \S+$`, r.await("FINISHED").Message)
	require.Equal(t, "x failed, y failed, z finished", r.states())
	require.Contains(t, r.updates(), "RUNNING/run KILLING/stop ",
		"an instance leaves its endpoints before its hooks run")
}

func TestHooks_EndInTime(t *testing.T) {
	t.Parallel()
	for name, hurry := range map[string]func(*run){
		"a KILL with a grace period": func(r *run) { r.agent.kill("task-1", 50*time.Millisecond) },
		"SHUTDOWN":                   func(r *run) { r.agent.event(object{"type": "SHUTDOWN"}) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := start(t,
				withHooks(definition("true"), api.Hook{Command: "echo $$ > pid; exec sleep 1000",
					Timeout: api.Duration(time.Hour)}, api.Hook{Command: "touch ran"}),
				option{env: []string{"MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD=400ms"}})
			pid := r.pid("pid")
			r.agent.kill("task-1", -1) // as a scheduler repeats it
			require.True(t, isAlive(pid))
			hurry(r)
			require.Equal(t, 0, r.exit())
			require.Contains(t, r.await("FINISHED").Message, "; hook x: killed: it was still running after ")
			require.Contains(t, r.await("FINISHED").Message, "; hook y: did not run, because the task had to end")
			require.NoFileExists(t, r.sandbox+"/ran")
		})
	}
}

// A reused executor leaves no sidecars or hooks of one run for the next.
func TestHooks_NextRunFindsNothingOfSidecarsAndHooks(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	d := func(task string) *api.Definition {
		d := batch(task, "while ! [ -s daemon ]; do sleep 0.01; done; cat ../*/left; env | grep OUTCOME; exit 0")
		d.Spec.User = "nobody"
		d.Spec.Sidecars = withSidecars("",
			api.Sidecar{
				Command: "(setsid sh -c 'trap \"\" TERM; echo $$ > daemon; exec sleep 1000' &); exec sleep 1000",
			}).Spec.Sidecars
		return withHooks(d, api.Hook{Command: "sleep 1000 & echo $! > left"})
	}
	r := start(t, d("task-1"))
	first := r.awaitEnd("task-1")
	require.True(t, first.report.Lingers, first.Message)
	require.False(t, isAlive(r.pid("task-1/left")))
	require.False(t, isAlive(r.pid("task-1/daemon")))
	open := r.openPipes()
	r.launchNext(d("task-2"))
	require.True(t, r.awaitEnd("task-2").report.Lingers)
	r.eventually("no more open pipes than after the first run", func() bool { return r.openPipes() <= open })
	r.shutdown()
	require.Equal(t, "a stopped, x finished", r.states())
	require.Empty(t, r.file("task-2/logs/stdout"))
}

// openPipes returns how many pipes the executor has open.
func (r *run) openPipes() (pipes int) {
	dir := fmt.Sprintf("/proc/%d/fd", r.cmd.Process.Pid)
	entries, err := os.ReadDir(dir)
	require.NoError(r.t, err)
	for _, e := range entries {
		if to, err := os.Readlink(dir + "/" + e.Name()); err == nil && strings.HasPrefix(to, "pipe:") {
			pipes++
		}
	}
	return pipes
}
