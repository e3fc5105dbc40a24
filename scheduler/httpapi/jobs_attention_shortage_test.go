package httpapi_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

func TestShortage_OnlyTaskIsStopping(t *testing.T) { bubble.Run(t, testShortage_OnlyTaskIsStopping) }
func testShortage_OnlyTaskIsStopping(t *testing.T) {
	const job = "web/prod/shop"
	w := begin(t)
	w.put(job, `{"kind":"service","stop":{"drain":"10m"},`+work+`}`)
	id := w.awaitRunning(job, 1)[0].ID
	bubble.Advance(5 * time.Minute)
	_, err := w.KillTask(t.Context(), id, "", client.WriteOptions{})
	require.NoError(t, err)
	require.Empty(t, w.impacts(), "it has time to restart")

	bubble.Advance(2 * time.Minute)
	require.Equal(t, []string{job + " down 0/1 instances_missing"}, w.impacts())
	require.Regexp(t, "^instance 0 is stopping: killed by .*perigee kill "+id+" --grace 0s",
		read[api.Summary](w, "/v1/summary").Impacts[0].Cause.Message)

	_, err = w.KillTaskWithin(t.Context(), id, "", 48*time.Hour, client.WriteOptions{})
	require.ErrorContains(t, err, "it must be from 0s to")
	_, err = w.KillTaskWithin(t.Context(), id, "", 0, client.WriteOptions{})
	require.NoError(t, err)
	bubble.Advance(time.Minute)
	require.Empty(t, w.impacts())
}

func TestShortage_DisconnectedAgent(t *testing.T) { bubble.Run(t, testShortage_DisconnectedAgent) }
func testShortage_DisconnectedAgent(t *testing.T) {
	const job = "web/prod/shop"
	w := begin(t)
	w.put(job, `{"kind":"service","ready":{"after":0},`+work+`}`)
	task := w.awaitRunning(job, 1)[0]
	for _, want := range [][]string{nil, {job + " down 0/1 instances_missing"}} {
		w.deliver(core.Agents{Agents: []placement.Agent{{ID: task.Agent, Host: task.Host}}})
		bubble.Advance(40 * time.Second)
		require.Equal(t, want, w.impacts())
	}
	since := func() time.Time { return *read[api.Summary](w, "/v1/summary").Impacts[0].Since }
	disconnectedAt := since()
	w.deliver(w.mesos.update(task.ID, core.MesosUnreachable, nil))
	require.Equal(t, []string{job + " down 0/1 tasks_unreachable"}, w.impacts())
	require.Equal(t, disconnectedAt, since(), "the outage does not begin again")
}
