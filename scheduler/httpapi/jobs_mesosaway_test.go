package httpapi_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
)

func TestMesosAway_SaysSinceWhen(t *testing.T) { bubble.Run(t, testMesosAway_SaysSinceWhen) }
func testMesosAway_SaysSinceWhen(t *testing.T) {
	const job = "web/prod/shop"
	w := begin(t)
	w.put(job, `{"kind":"service","ready":{"after":"1m"},`+work+`}`)
	w.awaitRunning(job, 1)
	lostAt := time.Now()
	w.deliver(core.Disconnected{Reason: "no master"})
	require.Nil(t, read[api.Job](w, "/v1/jobs/"+job).MesosAwaySince, "it may be a failover")

	bubble.Advance(time.Hour)
	require.WithinDuration(t, lostAt, *read[api.Job](w, "/v1/jobs/"+job).MesosAwaySince, time.Second)
	require.Contains(t, read[api.Deploy](w, "/v1/jobs/"+job+"/deploys/1").Rollout.Waits, "not connected to a Mesos master")

	w.deliver(core.Subscribed{FrameworkID: "f"})
	bubble.Advance(time.Second)
	require.Nil(t, read[api.Job](w, "/v1/jobs/"+job).MesosAwaySince)
}
