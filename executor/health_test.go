package executor_test

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testport"

	"github.com/perigee-sched/perigee/api"
)

// healthServer is a health endpoint whose status the test sets. 0 means that there is no endpoint.
type healthServer struct {
	status   atomic.Int64
	requests atomic.Int64
	conns    atomic.Int64
	port     uint32
}

func newHealthServer(t testing.TB, status int) *healthServer {
	a := &healthServer{}
	a.status.Store(int64(status))
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a.requests.Add(1)
		if r.URL.Path != "/healthz" || r.Method != http.MethodGet {
			w.WriteHeader(http.StatusTeapot)
			return
		}
		w.WriteHeader(int(a.status.Load()))
		fmt.Fprintln(w, "the database is away")
	}))
	server.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateNew {
			a.conns.Add(1)
		}
	}
	server.Start()
	t.Cleanup(server.Close)
	a.port = portOf(t, server.Listener.Addr().String())
	return a
}

func withHealthCheck(port uint32, h api.Health) *api.Definition {
	d := definition("exec sleep 1000")
	d.Spec.Ports = []string{"http"}
	d.Ports["http"] = port
	if h.Interval == 0 {
		h.Interval = api.Duration(20 * time.Millisecond)
	}
	if h.HTTP == nil && h.TCP == nil && h.Command == nil {
		h.HTTP = &api.HTTPCheck{Port: "http"}
	}
	d.Spec.Health = &h
	return d
}

func TestHealth_ReportsOnceAtSuccessThreshold(t *testing.T) {
	t.Parallel()
	a := newHealthServer(t, 200)
	d := withHealthCheck(a.port, api.Health{})
	d.Spec.Ready = &api.Ready{Successes: 3}
	r := start(t, d)
	healthy := r.awaitHealth(true)
	require.Equal(t, 3, healthy.report.Successes)
	require.Equal(t, api.PhaseRun, healthy.report.Phase)
	r.eventually("more checks", func() bool { return a.requests.Load() >= 10 })
	require.Equal(t, "STARTING/fetch RUNNING/run RUNNING/run healthy=true", r.updates(), "nothing is reported twice")
	require.GreaterOrEqual(t, a.conns.Load(), a.requests.Load(), "each check is of a new connection")
}

func TestHealth_UnhealthyLaterEndsTheTask(t *testing.T) {
	t.Parallel()
	a := newHealthServer(t, 302)
	r := start(t, withHealthCheck(a.port, api.Health{Failures: 3}))
	r.awaitHealth(true)
	a.status.Store(503)
	require.Equal(t, 0, r.exit())
	require.Equal(t, "STARTING/fetch RUNNING/run RUNNING/run healthy=true RUNNING/run healthy=false FAILED/end",
		r.updates())
	reason := fmt.Sprintf("unhealthy: 3 checks in a row failed, last: GET http://127.0.0.1:%d/healthz: "+
		"503 Service Unavailable (the database is away)", a.port)
	require.Equal(t, reason, r.await("FAILED").Message)
	first := r.awaitMatch("the first failure", func(s status) bool { return s.report.Failures == 1 })
	require.True(t, *first.Healthy, "it is tolerated")
	require.Equal(t, 3, r.awaitHealth(false).report.Failures)
	require.Equal(t, fmt.Sprintf("GET http://127.0.0.1:%d/healthz: 503 Service Unavailable (the database is away)",
		a.port), r.awaitHealth(false).report.Check)
}

func TestHealth_RefusedConnectionsDuringStartupDoNotCount(t *testing.T) {
	t.Parallel()
	address := testport.Address(t)
	d := withHealthCheck(portOf(t, address), api.Health{
		TCP: &api.TCPCheck{Port: "http"}, Failures: 1, Interval: api.Duration(5 * time.Millisecond),
	})
	// Many failures first, then a listener: only a task that was spared gets there.
	r := start(t, d)
	r.await("RUNNING")
	l, err := net.Listen("tcp", address)
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	r.awaitHealth(true)
}

func TestHealth_NeverHealthyFailsAfterStartup(t *testing.T) {
	t.Parallel()
	closed := testport.Closed(t)
	d := withHealthCheck(portOf(t, closed), api.Health{
		Startup: api.Duration(300 * time.Millisecond), Failures: 1, Interval: api.Duration(time.Hour),
	})
	r := start(t, d)
	require.Equal(t, 0, r.exit())
	require.Equal(t, "not healthy within 300ms of its start, last: GET http://"+closed+"/healthz: connection refused",
		r.await("FAILED").Message)
	require.Equal(t, "STARTING/fetch RUNNING/run RUNNING/run healthy=false FAILED/end", r.updates())
}

func TestHealth_FailImmediately(t *testing.T) {
	t.Parallel()
	a := newHealthServer(t, 500)
	d := withHealthCheck(a.port, api.Health{
		HTTP:     &api.HTTPCheck{Port: "http", FailAtOnce: []int{501, 500}},
		Failures: 100,
		Startup:  api.Duration(time.Hour),
	})
	r := start(t, d)
	require.Equal(t, 0, r.exit())
	require.Contains(t, r.await("FAILED").Message, "unhealthy, with a status that fails the task immediately: GET ")
	require.EqualValues(t, 1, a.requests.Load())
}

func TestHealth_HTTPS(t *testing.T) {
	t.Parallel()
	server := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(server.Close)
	d := withHealthCheck(portOf(t, server.Listener.Addr().String()),
		api.Health{HTTP: &api.HTTPCheck{Port: "http", Scheme: "https", FailAtOnce: []int{404}}})
	r := start(t, d)
	require.Equal(t, 0, r.exit())
	require.Contains(t, r.await("FAILED").Message, "404 Not Found")
}

func TestHealth_CheckThatHangsTimesOut(t *testing.T) {
	t.Parallel()
	hang := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-hang }))
	t.Cleanup(server.Close)
	t.Cleanup(func() { close(hang) })
	d := withHealthCheck(portOf(t, server.Listener.Addr().String()),
		api.Health{Timeout: api.Duration(50 * time.Millisecond), Startup: api.Duration(200 * time.Millisecond)})
	r := start(t, d)
	require.Equal(t, 0, r.exit())
	require.Contains(t, r.await("FAILED").Message, "/healthz: no response within 50ms")
}

func TestHealth_Command(t *testing.T) {
	t.Parallel()
	d := withHealthCheck(1, api.Health{
		Command: &api.CommandCheck{Command: "test \"$PERIGEE_TASK\" = task-1 && cat well"}, Failures: 2,
	})
	d.Spec.Command = "touch well; exec sleep 1000"
	r := start(t, d)
	r.awaitHealth(true)
	require.NoError(t, removeFile(r, "well"))
	require.Equal(t, 0, r.exit())
	require.Contains(t, r.await("FAILED").Message, "unhealthy: 2 checks in a row failed, last: command ")
	require.Contains(t, r.await("FAILED").Message, "exited with status 1 (cat: well: No such file or directory)")
}

func TestHealth_CommandThatHangsIsKilledWithItsGroup(t *testing.T) {
	t.Parallel()
	d := withHealthCheck(1, api.Health{Command: &api.CommandCheck{Command: "sleep 1000 & echo $! > pid; wait"},
		Timeout: api.Duration(time.Second), Startup: api.Duration(100 * time.Millisecond)})
	r := start(t, d)
	require.Equal(t, 0, r.exit())
	require.Contains(t, r.await("FAILED").Message, "no response within 1s")
	require.False(t, isAlive(r.pid("pid")))
}

func TestHealth_PortThatIsNotDeclared(t *testing.T) {
	t.Parallel()
	r := start(t, withHealthCheck(1, api.Health{TCP: &api.TCPCheck{Port: "admin"}}))
	require.Equal(t, 0, r.exit())
	require.Equal(t, `health: port "admin" is not among the job's ports`, r.await("FAILED").Message)
	require.Equal(t, "STARTING/fetch FAILED/end", r.updates())
}
