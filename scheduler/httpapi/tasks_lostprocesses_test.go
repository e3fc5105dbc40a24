package httpapi

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestProcesses_EndWithALostTask(t *testing.T) {
	t.Parallel()
	task := &record.Task{State: record.TaskState_TASK_STATE_RUNNING,
		Processes: new(`[{"name":"a","state":"running"},{"name":"b","state":"failed"}]`)}
	require.Equal(t, api.ProcessRunning, processesOf(new(caller), task)[0].State)
	task.State = record.TaskState_TASK_STATE_LOST
	require.Equal(t, []api.Process{{Name: "a", State: api.ProcessStopped}, {Name: "b", State: api.ProcessFailed}},
		processesOf(new(caller), task))
}
