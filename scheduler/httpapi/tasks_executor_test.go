package httpapi_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
)

func TestTask_ShowsItsExecutor(t *testing.T) {
	const job = "web/prod/shop"
	current := api.ExecutorVersion{Version: "v1.2.0", Protocol: api.ProtocolCurrent}
	retired := api.ExecutorVersion{Protocol: api.ProtocolRetired}
	for name, c := range map[string]struct {
		reported, shown api.ExecutorVersion
		needsAttention  bool
	}{
		"current":      {reported: current, shown: current},
		"last release": {shown: api.ExecutorVersion{Protocol: api.ProtocolUnversioned}},
		"unsupported":  {reported: retired, shown: retired, needsAttention: true},
	} {
		bubble.RunSubtest(t, name, func(t *testing.T) {
			w := begin(t)
			w.put(job, `{"kind":"service","command":"./serve","resources":{"cpus":0.1,"memory":"64MiB"}}`)
			id := w.awaitRunning(job, 1)[0].ID
			update := w.mesos.update(id, core.MesosRunning, &api.Report{Phase: api.PhaseRun, Executor: c.reported})
			update.UUID = []byte("version")
			w.deliver(update)
			w.reportAttention(time.Hour)

			task := read[api.Task](w, "/v1/tasks/"+id)
			require.Equal(t, c.shown, task.Executor)
			require.True(t, task.Ready, "no task is stopped for its executor")
			problems := w.attention(job)
			if !c.needsAttention {
				require.Empty(t, problems)
				return
			}
			require.Len(t, problems, 1)
			require.Equal(t, api.AttentionExecutorUnsupported, problems[0].Reason)
			require.Equal(t, "perigee bounce "+job, problems[0].Diagnosis.Command)
		})
	}
}
