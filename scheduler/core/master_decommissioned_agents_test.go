package core

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestGone_AClockJumpRestartsTheGracePeriod(t *testing.T) {
	c := withDatabase(t, 1)
	task := c.core.taskByID[c.volumes()[0].Task]
	c.play(Update{Task: task.rec.Id, Agent: task.rec.Agent, State: MesosGoneByOperator, Source: SourceExecutor,
		Reason: reasonDraining, UUID: []byte("gone"), Report: &api.Report{Phase: api.PhaseStop}})
	c.jumpAhead(time.Hour)
	require.Equal(t, taskKilling, task.rec.State)
	c.pass(shutdownGrace(task.class.spec))
	require.Equal(t, taskKilled, task.rec.State)
}
