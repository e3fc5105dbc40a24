package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// A sidecar that runs periodically is not reported as a problem, and does not hide the problems of others.
func TestProcessProblem(t *testing.T) {
	succeeded, failed := 0, 1
	task := &api.Task{
		State: "running",
		Processes: []api.Process{
			{
				Name:     "rotate",
				State:    api.ProcessRestarting,
				ExitCode: &succeeded,
				Message:  "exited with status 0 after 2s",
			},
		},
	}
	require.Empty(t, processProblem(task))
	task.Processes = append(task.Processes, api.Process{
		Name: "proxy", State: api.ProcessRestarting, ExitCode: &failed, Message: "exited with status 1 after 3ms",
	})
	require.Equal(t, "sidecar proxy is crash-looping: exited with status 1 after 3ms", processProblem(task))
}
