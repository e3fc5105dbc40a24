package instance

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
)

func TestHealthOf(t *testing.T) {
	const second, deadline = 1000, 600_000
	const pending, starting, unready = reconcile.Pending, reconcile.Starting, reconcile.Unready
	for _, e := range []struct {
		name  string
		task  Task
		now   int64
		want  Health
		until int64
	}{
		{"ready", Task{State: reconcile.Ready}, 0, Healthy, 0},
		{"ready, as far as anybody knows", Task{State: reconcile.Ready, IsDisconnected: true}, 0, Away, 0},
		{"unreachable", Task{State: reconcile.Unreachable, QuickFailures: 2}, 0, Away, 0},
		{"briefly unready", Task{State: unready, Since: 500 * second}, 559 * second, Unready, 560 * second},
		{"unready for a minute", Task{State: unready, Since: 500 * second}, 560 * second, Stalled, 0},
		{"unready, long after a bad start", Task{State: unready, QuickFailures: 2}, 0, Unready, 60 * second},
		{"starting", Task{State: starting}, 149 * second, Starting, 150 * second},
		{"starting for a quarter of the deadline", Task{State: starting}, 150 * second, Stalled, 0},
		{"after one crash", Task{State: starting, QuickFailures: 1}, 0, Starting, 150 * second},
		{"after two", Task{State: pending, QuickFailures: 2}, 0, CrashLooping, 0},
		{"ready since", Task{State: starting, QuickFailures: 2, HasBeenReady: true}, 0, Starting, 150 * second},
		{"pending", Task{State: pending}, 59 * second, Starting, 60 * second},
		{"pending for a minute", Task{State: pending}, 60 * second, Unplaced, 0},
		{"pending without an agent", Task{State: pending, LacksAgent: true}, 0, Unplaced, 0},
	} {
		health, until := HealthOf(e.task, deadline, e.now)
		require.Equal(t, e.want, health, e.name)
		require.Equal(t, e.until, until, e.name)
	}
}
