package executor_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// coalescing returns a run whose first updates are held for longer than any test.
func coalescing(command string) *api.Definition {
	d := batch("task-1", command)
	d.Coalesce, d.CoalesceRunning = api.Duration(time.Hour), true
	return d
}

func TestCoalesce_FirstUpdateReportsHeldStates(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		change      func(*api.Definition)
		updates     string
		heldRunning bool
	}{
		"success":       {func(*api.Definition) {}, "FINISHED/end", true},
		"failure":       {func(d *api.Definition) { d.Spec.Command = "exit 3" }, "FAILED/end", true},
		"never ran":     {func(d *api.Definition) { d.Spec.User = "no-such-user" }, "FAILED/end", false},
		"only starting": {func(d *api.Definition) { d.CoalesceRunning = false }, "RUNNING/run FINISHED/end", false},
		"setup": {func(d *api.Definition) { d.Spec.Setup = []string{"true"} },
			"STARTING/prepare RUNNING/run FINISHED/end", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := coalescing("true")
			tt.change(d)
			r := start(t, d)
			r.awaitEnd("task-1")
			r.shutdown()
			require.Equal(t, tt.updates, r.updates())
			all := r.agent.received()
			require.NotNil(t, all[0].report.Coalesced)
			require.Equal(t, tt.heldRunning, all[0].report.Coalesced.Running != nil)
			for _, later := range all[1:] {
				require.Nil(t, later.report.Coalesced)
			}
		})
	}
}

func TestCoalesce_LongRunReportsWhenTheWindowEnds(t *testing.T) {
	t.Parallel()
	d := coalescing("exec sleep 1000")
	d.Coalesce = api.Duration(100 * time.Millisecond)
	r := start(t, d)
	r.awaitMatch("TASK_RUNNING", func(s status) bool { return s.State == "TASK_RUNNING" })
	require.GreaterOrEqual(t, r.agent.received()[0].report.Coalesced.Starting, int64(100))
	r.shutdown()
}

// An agent that restarts drops a task without updates, unless the executor lists it.
func TestCoalesce_SurvivesAgentRestart(t *testing.T) {
	t.Parallel()
	r := start(t, coalescing("echo $$ > pid; exec sleep 1000"))
	r.pid("task-1/pid")
	r.agent.crash()
	r.agent.listen()
	r.eventually("another subscription", func() bool { return len(r.agent.subscriptions()) > 1 })
	require.Len(t, r.agent.subscriptions()[1].Tasks, 1)
	r.shutdown()
	require.Equal(t, "KILLING/stop KILLED/end", r.updates())
	require.NotNil(t, r.agent.received()[0].report.Coalesced)
}
