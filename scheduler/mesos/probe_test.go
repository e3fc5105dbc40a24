package mesos

import (
	"encoding/json"
	"testing"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// With TLS, a command runs as an executor. Mesos reports its end twice: the exit status and, usually afterwards, the
// error.
func TestProbe_ExecutorExit(t *testing.T) {
	t.Parallel()
	status := func(reason mesos.TaskStatus_Reason, message string) *mesos.TaskStatus {
		return &mesos.TaskStatus{TaskID: mesos.TaskID{Value: "a1"}, State: mesos.TASK_FAILED.Enum(),
			Source: mesos.SOURCE_AGENT.Enum(),
			Reason: reason.Enum(), Message: &message}
	}
	for name, c := range map[string]struct {
		wait   int32 // status
		update *mesos.TaskStatus
		want   ProbeResult
	}{
		"exits": {0, status(mesos.REASON_EXECUTOR_TERMINATED, "Executor terminated"),
			ProbeResult{State: core.MesosFinished, Reason: "EXECUTOR_TERMINATED", Message: "Executor terminated"}},
		"fails": {3 << 8, status(mesos.REASON_EXECUTOR_TERMINATED, "Executor terminated"),
			ProbeResult{
				State: core.MesosFailed, Exit: 3, Reason: "EXECUTOR_TERMINATED", Message: "Executor terminated",
			}},
		"cannot be downloaded": {0, status(mesos.REASON_CONTAINER_LAUNCH_FAILED, "Failed to fetch all URIs"),
			ProbeResult{
				State: core.MesosFailed, Reason: "CONTAINER_LAUNCH_FAILED", Message: "Failed to fetch all URIs",
			}},
	} {
		for _, updateFirst := range []bool{false, true} {
			a := &ProbeResult{State: core.MesosStaging}
			r := &prober{
				driver:  &Driver{o: Options{TLS: &libprocess.TLS{}}},
				agents:  map[string]*ProbeResult{"a1": a},
				running: 1,
			}
			onReport := func() { require.NoError(t, r.handleUpdate(t.Context(), c.update)) }
			if updateFirst {
				onReport()
			}
			r.handleExecutorExit(&scheduler.Event_Failure{
				AgentID: &mesos.AgentID{Value: "a1"}, ExecutorID: &mesos.ExecutorID{Value: "a1"}, Status: &c.wait,
			})
			if !updateFirst {
				onReport()
			}
			require.Zero(t, r.running, name)
			require.Equal(t, c.want, ProbeResult{State: a.State, Exit: a.Exit, Reason: a.Reason, Message: a.Message},
				name)
		}
	}
}

func TestQuotas_GPUs(t *testing.T) {
	t.Parallel()
	var roles rolesResponse
	require.NoError(t,
		json.Unmarshal([]byte(`{"roles":[{"name":"r","quota":{"limit":{"gpus":2},"consumed":{"gpus":1}}}]}`), &roles))
	require.Equal(t, []placement.Quota{{Role: "r", Resource: "gpus", Limit: 2000, Used: 1000}}, quotasOf(&roles, "r"))
}
