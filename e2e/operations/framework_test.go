package operations

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
)

// Mesos removes the framework. The scheduler exits with instructions, and can then continue its jobs
// under a new framework id.
func TestScheduler_NewFramework(t *testing.T) {
	t.Parallel()
	require.NoError(t, e2e.Shared.Open())
	ctx, cancel := context.WithTimeout(context.Background(), e2e.TestTimeout)
	defer cancel()
	s, err := e2e.Shared.StartScheduler(ctx, "removed")
	require.NoError(t, err)
	w := e2e.NewWorld(t, s.URL)
	job := w.JobName("web")
	w.Must("deploy", w.JobFile("web", strings.Replace(e2e.Service, "instances: 2", "instances: 1", 1)))
	first := w.Witness.Await("start", 1)[0]
	require.NoError(t, e2e.Shared.TearDown(s.Framework))
	select {
	case <-s.Ended:
	case <-ctx.Done():
		require.FailNow(t, "the scheduler continues without its framework")
	}
	require.Equal(t, 1, s.Cmd.ProcessState.ExitCode())
	log, err := os.ReadFile(s.Log)
	require.NoError(t, err)
	require.Contains(t, string(log), "--new-framework")
	require.Eventually(t, func() bool { return !program.IsAlive(first.PID) }, e2e.Timeout, 10*time.Millisecond)

	listen := strings.TrimPrefix(s.URL, "http://")
	before := s.Args
	s.Args = append(before[:len(before):len(before)], "--new-framework")
	require.ErrorContains(t, s.Start(ctx, listen), "ended")
	log, err = os.ReadFile(s.Log)
	require.NoError(t, err)
	require.Contains(t, string(log), "Pass --yes")
	require.Contains(t, string(log), first.Task+" of "+job)
	s.Args = append(s.Args, "--yes")
	require.NoError(t, s.Start(ctx, listen))
	t.Cleanup(func() {
		w.RemoveAll()
		require.NoError(t, s.End(context.Background(), os.Interrupt))
	})
	w.Witness.Await("start", 2)
	w.AwaitReady(job, 1)
}
