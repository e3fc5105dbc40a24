package httpapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// report delivers an update about a task's startup.
func (w *world) report(task string, state core.MesosState, times api.StartupTimes, artifacts *api.ArtifactReport) {
	w.Helper()
	u := w.mesos.update(task, state, &api.Report{Phase: api.PhaseRun, Startup: &times, Artifacts: artifacts})
	u.UUID = fmt.Append(u.UUID, times)
	w.deliver(u)
}

// startup returns the parts of a task's startup, in whole seconds. An unfinished one ends with a plus.
func (w *world) startup(task string) (text string) {
	w.Helper()
	t, err := w.Task(ctx, task)
	require.NoError(w, err)
	for _, p := range t.Startup {
		text += fmt.Sprintf(" %s=%s", p.Name, p.Duration.Std().Round(time.Second))
		if p.Unfinished {
			text += "+"
		}
	}
	return text[1:]
}

func TestStartup_FromWaitingToHistory(t *testing.T) { bubble.Run(t, testStartup_FromWaitingToHistory) }
func testStartup_FromWaitingToHistory(t *testing.T) {
	const job = "web/prod/hello"
	w := begin(t)
	w.mesos.setStuck(true)
	w.put(job, `{"kind":"service","command":"./serve","resources":{"cpus":0.1,"memory":"64MiB"},"ready":{"after":"7s"}}`)
	task := w.awaitStarting(job, 1)[0].ID
	bubble.Advance(3 * time.Second)
	require.Equal(t, "waiting=0s container=3s+", w.startup(task))
	w.report(task, core.MesosStarting, api.StartupTimes{Unfinished: api.StartupFetch}, nil)
	bubble.Advance(6 * time.Second)
	require.Equal(t, "waiting=0s container=3s fetch=6s+", w.startup(task))
	artifacts := &api.ArtifactReport{Method: api.ArtifactsCopy, Reason: "they are small", Cached: true, SlowPEX: true}
	w.report(task, core.MesosStarting, api.StartupTimes{Secrets: 2000, Fetch: 4000, Unfinished: api.StartupSetup}, artifacts)

	w.stop()
	w = beginWithConfig(t, w.storage, core.Config{History: true}, withHistory)
	bubble.Advance(5 * time.Second)
	require.Equal(t, "waiting=0s container=3s secrets=2s fetch=4s setup=5s+", w.startup(task))
	w.report(task, core.MesosRunning, api.StartupTimes{Secrets: 2000, Fetch: 4000, Setup: 5000}, artifacts)
	bubble.Advance(time.Minute)
	const want = "waiting=0s container=3s secrets=2s fetch=4s setup=5s ready=7s"
	require.Equal(t, want, w.startup(task))

	_, err := w.RemoveJob(ctx, job, client.WriteOptions{})
	require.NoError(t, err)
	w.eventually("the job is gone", func() bool { return w.engine.View().Job(job) == nil })
	w.awaitHistory()
	require.Equal(t, want, w.startup(task))
	got, err := w.Task(ctx, task)
	require.NoError(t, err)
	require.True(t, got.Archived)
	require.Equal(t, artifacts, got.Artifacts)
	require.Equal(t, "copy, cached; no overlay: they are small; "+
		"the PEX file would reach its main sooner if it were built with --venv --sh-boot", got.Startup[3].Detail)
	var sum time.Duration
	for _, p := range got.Startup {
		sum += p.Duration.Std()
	}
	require.Equal(t, got.ReadyAt.Sub(got.CreatedAt), sum)
}

func TestStartup_ShowsTheMethodOfAnAgent(t *testing.T) {
	bubble.Run(t, testStartup_ShowsTheMethodOfAnAgent)
}
func testStartup_ShowsTheMethodOfAnAgent(t *testing.T) {
	w := begin(t)
	for i, c := range []struct {
		report api.ArtifactReport
		want   string
	}{
		{api.ArtifactReport{Method: api.ArtifactsCopy, Reason: "they are small"}, "/"},
		{api.ArtifactReport{Method: api.ArtifactsReflink, Reason: "not root", AgentLimited: true}, "reflink/not root"},
		{api.ArtifactReport{Method: api.ArtifactsOverlay}, "overlay/"},
		{api.ArtifactReport{Method: api.ArtifactsOverlay, Reason: "its disk is small"}, "overlay/"},
		{api.ArtifactReport{Method: api.ArtifactsCopy, Reason: "they are small"}, "overlay/"},
	} {
		job := fmt.Sprint("web/prod/hello", i)
		w.put(job, service)
		w.report(w.awaitRunning(job, 2)[0].ID, core.MesosRunning, api.StartupTimes{}, &c.report)
		bubble.Advance(time.Second)
		agent := read[api.Agent](w, "/v1/agents/host-1")
		require.Equal(t, c.want, string(agent.ArtifactMethod)+"/"+agent.NoOverlay)
	}
}

func TestStartup_ArtifactsAndTheDiskLimit(t *testing.T) {
	bubble.Run(t, testStartup_ArtifactsAndTheDiskLimit)
}
func testStartup_ArtifactsAndTheDiskLimit(t *testing.T) {
	const job = "web/prod/hello"
	const spec = `{"kind":"service","instances":2,"command":"./app","artifacts":[{"uri":"file:///app"}],
		"resources":{"cpus":0.1,"memory":"64MiB","disk":"20MiB"}}`
	w := begin(t)
	w.put(job, spec)
	tasks := w.awaitRunning(job, 2)
	w.report(tasks[0].ID, core.MesosRunning, api.StartupTimes{}, &api.ArtifactReport{Method: api.ArtifactsCopy})
	w.report(tasks[1].ID, core.MesosRunning, api.StartupTimes{}, &api.ArtifactReport{Method: api.ArtifactsOverlay})
	bubble.Advance(time.Second)

	exceedDisk := func(id string) (message string) {
		u := w.mesos.update(id, core.MesosFailed, nil)
		u.Source, u.Reason = core.SourceAgent, "CONTAINER_LIMITATION_DISK"
		w.deliver(u)
		bubble.Advance(time.Second)
		return read[api.Task](w, "/v1/tasks/"+id).Message
	}
	require.Contains(t, exceedDisk(tasks[0].ID), "exceeded its disk limit; copies of artifacts count")
	require.Equal(t, "exceeded its disk limit", exceedDisk(tasks[1].ID))
}
