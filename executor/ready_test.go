package executor_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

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
		return s.report.Processes != nil && (*s.report.Processes)[0].Check != ""
	})
	require.Regexp(t, "^sidecar proxy is running, but its health check fails.*503",
		api.Task{State: "running", Processes: *s.report.Processes}.SidecarFailure())
}
