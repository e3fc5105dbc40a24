package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// The record of a task has the states of its sidecars and hooks, but nothing that its spec does not have.
func TestProcesses_AreRecordedAsReported(t *testing.T) {
	t.Parallel()
	w, id := startedWithHook(t)
	w.step(Update{Task: id, Agent: "a1", State: MesosRunning, Source: SourceExecutor, UUID: []byte("u2"),
		Report: &api.Report{Phase: api.PhaseRun, Processes: []api.Process{
			{
				Name:     "proxy",
				State:    api.ProcessRestarting,
				Restarts: 3,
				Message:  "exited with status 1: --password=hush",
			},
			{Name: "other", State: api.ProcessRunning}}}})
	require.JSONEq(t,
		`[{"name":"proxy","state":"restarting","restarts":3,"message":"exited with status 1: --password=***"}]`,
		w.core.taskByID[id].rec.GetProcesses())
	w.step(Update{
		Task:   id,
		Agent:  "a1",
		State:  MesosRunning,
		Source: SourceExecutor,
		UUID:   []byte("u3"),
		Report: &api.Report{Phase: api.PhaseRun},
	})
	require.Contains(t, w.core.taskByID[id].rec.GetProcesses(), "proxy", "a report without them says nothing about them")
}

// An instance whose main process has ended gets no more requests, although its hooks run. A second request to stop it
// ends them.
func TestProcesses_HooksEndAtASecondRequest(t *testing.T) {
	t.Parallel()
	w, id := startedWithHook(t)
	w.do("wait 10s")
	require.True(t, w.core.taskByID[id].rec.Ready)
	w.step(Update{
		Task:   id,
		Agent:  "a1",
		State:  MesosKilling,
		Source: SourceExecutor,
		UUID:   []byte("u2"),
		Report: &api.Report{Phase: api.PhaseStop},
	})
	require.False(t, w.core.taskByID[id].rec.Ready)
	hurries := func() (all []ForceKill) {
		for _, c := range w.step(Request{Actor: "ann", Op: KillTask{Task: id}}).Calls {
			if h, ok := c.(ForceKill); ok {
				all = append(all, h)
			}
		}
		return all
	}
	require.Empty(t, hurries())
	require.Equal(t, []ForceKill{{Task: id, Agent: "a1", Grace: 10_000}}, hurries())
}

func startedWithHook(t *testing.T) (*world, string) {
	w := newWorld(t)
	w.do("lead")
	w.do("connect")
	w.do(`put {"job":"web/prod/site","kind":"service","sidecars":[{"name":"proxy","command":"x"}],"after":[{"name":"collect","command":"x"}]}`)
	w.do("offer a1 cpus=4 mem=4000")
	id := w.core.jobByKey["web/prod/site"].slot(0).newest().rec.Id
	w.do("update " + id + " RUNNING")
	return w, id
}
