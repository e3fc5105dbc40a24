package executor_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func (r *run) sendHealthSkip(skip api.HealthSkip, key string) {
	r.agent.event(map[string]any{"type": "MESSAGE", "message": map[string]any{"data": skip.Sign(key)}})
}

// awaitChecks waits for more checks than it takes to fail a task.
func (r *run) awaitChecks(server *healthServer) {
	enough := server.requests.Load() + 6
	r.eventually("the checks continue", func() bool { return server.requests.Load() >= enough })
}

func TestHealthSkip_SparesARunningTaskUntilItIsEnded(t *testing.T) {
	t.Parallel()
	server := newHealthServer(t, 200)
	d := withHealthCheck(server.port, api.Health{})
	r := start(t, d)
	r.awaitHealth(true)
	r.sendHealthSkip(api.HealthSkip{Until: 7, For: api.Duration(time.Hour)}, d.ExecKey)
	r.awaitMatch("the confirmation", func(s status) bool { return s.report.SkipHealthUntil == 7 })
	r.sendHealthSkip(api.HealthSkip{}, "the key of another task")
	server.status.Store(503)
	r.awaitHealth(false)
	r.awaitChecks(server)
	r.sendHealthSkip(api.HealthSkip{}, d.ExecKey)
	require.Contains(t, r.await("FAILED").Message, "checks in a row failed")
}

func TestHealthSkip_SparesANewTaskUntilItExpires(t *testing.T) {
	t.Parallel()
	server := newHealthServer(t, 503)
	d := withHealthCheck(server.port, api.Health{Startup: api.Duration(time.Millisecond)})
	d.SkipHealth = api.HealthSkip{Until: 7, For: api.Duration(time.Hour)}
	r := start(t, d)
	r.awaitChecks(server)
	r.sendHealthSkip(api.HealthSkip{Until: 8, For: api.Duration(50 * time.Millisecond)}, d.ExecKey)
	require.Contains(t, r.await("FAILED").Message, "not healthy within")
}
