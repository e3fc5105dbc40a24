package executor_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
)

const hangs = "echo $$ >> pid; exec sleep 1000"

var givesUpSoon = option{env: []string{"PERIGEE_STUCK_TIMEOUT=100ms"}}

// makeUnkillable makes a process outlast SIGKILL, as if it waited for a hung disk: its parent cannot reap it before its
// tracer has. Only the test's own goroutine may call it and release.
func makeUnkillable(t *testing.T, pid int) (release func()) {
	runtime.LockOSThread() // a tracer is a thread; it exits with the test, which also releases the process
	require.NoError(t, unix.PtraceSeize(pid))
	return func() {
		_, err := unix.Wait4(pid, nil, unix.WALL, nil)
		require.NoError(t, err)
	}
}

func withShortGrace(d *api.Definition) *api.Definition {
	d.Spec.Stop = &api.Stop{Grace: new(api.Duration(100 * time.Millisecond))}
	return d
}

// untilSick is a health check that fails once the file sick exists.
func untilSick() *api.Health {
	return &api.Health{
		Command: &api.CommandCheck{Command: "! test -e sick"}, Interval: api.Duration(20 * time.Millisecond),
	}
}

func TestStuck_UnhealthyMainProcess(t *testing.T) {
	t.Parallel()
	d := withShortGrace(definition(hangs))
	d.Spec.Health = untilSick()
	r := start(t, d, givesUpSoon)
	r.awaitHealth(true)
	makeUnkillable(t, r.pid("pid"))
	r.write("sick", "")
	require.Regexp(t, "^unhealthy: .*cannot be killed", r.await("FAILED").Message)
	require.Equal(t, 0, r.exit())
}

func TestStuck_StoppedMainProcess(t *testing.T) {
	t.Parallel()
	r := start(t, withShortGrace(definition(hangs)), givesUpSoon)
	makeUnkillable(t, r.pid("pid"))
	r.agent.kill("task-1", -1)
	end := r.await("KILLED")
	require.Contains(t, end.Message, "cannot be killed")
	require.Equal(t, 128+int(unix.SIGKILL), end.report.ExitCode)
}

func TestStuck_Hook(t *testing.T) {
	t.Parallel()
	r := start(t, withHooks(definition("true"), api.Hook{Command: hangs, Timeout: api.Duration(5 * time.Second)},
		api.Hook{Command: "true"}), givesUpSoon)
	makeUnkillable(t, r.pid("pid"))
	require.Regexp(t, "hook x: .*cannot be killed", r.await("FINISHED").Message)
	require.Equal(t, "x failed, y finished", r.states())
}

func TestStuck_SidecarRestartsOnlyOnceItHasExited(t *testing.T) {
	t.Parallel()
	d := withShortGrace(withSidecars("exec sleep 1000", api.Sidecar{Command: hangs, Health: untilSick()}))
	r := start(t, d, givesUpSoon)
	r.await("RUNNING")
	stuck := r.pid("pid")
	release := makeUnkillable(t, stuck)
	r.write("sick", "")
	r.eventually("the report of its failure", func() bool { return r.states() == "a restarting" })
	require.Equal(t, stuck, r.pid("pid"), "stuck processes do not pile up")

	r.write("pid", "")
	release()
	r.eventually("the restart", func() bool { return r.file("pid") != "" })
}
