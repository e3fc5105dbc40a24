package executor_test

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
)

func TestReady_FailuresLeaveTheTaskRunning(t *testing.T) {
	t.Parallel()
	live, ready := newHealthServer(t, 200), newHealthServer(t, 503)
	d := withHealthCheck(live.port, api.Health{})
	d.Spec.Ready = &api.Ready{HTTP: &api.HTTPCheck{Port: fmt.Sprint(ready.port)}, Interval: d.Spec.Health.Interval}
	r := start(t, d)
	require.Equal(t, 1, r.awaitHealth(false).report.Successes, "health alone does not let it serve")
	r.eventually("many failures", func() bool { return ready.requests.Load() > 10 })
	ready.status.Store(200)
	since := r.awaitHealth(true).Time
	awaitChange := func(to bool) api.Report {
		s := r.awaitMatch("a change", func(s status) bool { return s.Time > since && *s.Healthy == to })
		since = s.Time
		return s.report
	}
	ready.status.Store(500)
	report := awaitChange(false)
	require.Equal(t, 3, report.ReadyFailures)
	require.Contains(t, report.ReadyCheck, "500 Internal Server Error (the database is away)")
	ready.status.Store(200)
	require.Empty(t, awaitChange(true).ReadyCheck)
}

func TestSidecar_ReportsAFailingCheck(t *testing.T) {
	t.Parallel()
	server, d := newHealthServer(t, 200), definition("exec sleep 1000")
	d.Spec.Sidecars = []api.Sidecar{{Name: "proxy", Command: "exec sleep 1000", Health: &api.Health{
		HTTP: &api.HTTPCheck{Port: fmt.Sprint(server.port)}, Failures: 1000,
		Interval: api.Duration(100 * time.Millisecond),
	}}}
	d.Spec = d.Spec.WithDefaults()
	r := start(t, d)
	r.await("RUNNING")
	server.status.Store(503)
	s := r.awaitMatch("the failure", func(s status) bool {
		return s.report.Processes != nil && s.report.Processes[0].Check != ""
	})
	require.Regexp(t, "^sidecar proxy is running, but its health check fails.*503",
		api.Task{State: "running", Processes: s.report.Processes}.SidecarFailure())
}

// A process that waits for a hung disk outlasts SIGKILL. So does a traced one, until its tracer has waited for it.
func TestReady_FailsWhileItsCommandCannotBeKilled(t *testing.T) {
	t.Parallel()
	d := definition("exec sleep 1000")
	d.Spec.Ready = &api.Ready{
		Command:  &api.CommandCheck{Command: "if test -e hang; then echo $$ >> checks; exec sleep 1000; fi"},
		Interval: api.Duration(20 * time.Millisecond), Timeout: api.Duration(3 * time.Second), Failures: 2,
	}
	r := start(t, d)
	r.awaitHealth(true)
	r.write("hang", "")
	stuck := r.pid("checks")
	runtime.LockOSThread() // a tracer is a thread
	defer runtime.UnlockOSThread()
	require.NoError(t, unix.PtraceSeize(stuck))

	unready := r.awaitHealth(false)
	require.Contains(t, unready.report.ReadyCheck, "cannot be killed")
	require.Len(t, strings.Fields(r.file("checks")), 1, "stuck processes do not pile up")

	require.NoError(t, os.Remove(r.sandbox+"/hang"))
	_, err := unix.Wait4(stuck, nil, unix.WALL, nil)
	require.NoError(t, err)
	r.awaitMatch("readiness", func(s status) bool { return s.Time > unready.Time && *s.Healthy })
}
