package engine_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core"
)

func TestTakeover_SeesChangesSinceThePreload(t *testing.T) {
	inBubbles(t, 2, func(s *schedulerGroup) {
		a, b := s.a(), s.b()
		a.subscribe()
		for _, job := range []string{"web/prod/a", "web/prod/a-changed", "web/prod/b"} {
			a.do(service(a, job, 2))
		}
		a.deliver(offer("a1"))
		for _, task := range a.mesos.launched() {
			a.deliver(update(task, "a1", core.MesosRunning))
		}
		a.advance(time.Minute)
		failed := tasksOf(b, "web/prod/a-changed")[0]
		require.True(s, failed.Ready)

		a.deliver(update(failed.Id, "a1", core.MesosFailed))
		require.NoError(s, a.stop())
		s.quiesce()
		b.subscribe()
		b.advance(time.Minute)
		require.Equal(s, 5, b.engine.View().Observed.LiveTasks)
		b.deliver(offer("a1"))
		require.Equal(s, []string{tasksOf(b, failed.Job)[2].Id}, b.mesos.launched(), "only the replacement")
	})
}
