package httpapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

func TestJob_Scale(t *testing.T) { bubble.Run(t, testJob_Scale) }
func testJob_Scale(t *testing.T) {
	const job = "web/prod/shop"
	w := begin(t)
	put := func(command string, instances int) {
		w.put(job, fmt.Sprintf(`{"kind":"service","command":%q,"instances":%d,"ready":{"after":0},"stop":{"drain":"1m"},
			"resources":{"cpus":0.1,"memory":"64MiB"},"update":{"strategy":"blue-green"}}`, command, instances))
	}
	scale := func() api.ScaleStatus { return *read[api.Job](w, "/v1/jobs/"+job).Scale }
	put("v1", 2)
	w.awaitRunning(job, 2)
	put("v2", 2)
	w.awaitRunning(job, 4)
	require.Equal(t, api.ScaleStatus{State: api.DeploySucceeded, Ready: 2}, scale(), "the old set is no surplus")
	put("v2", 1)
	require.Equal(t, api.ScaleStatus{State: api.DeployInProgress, Ready: 1, Surplus: 2}, scale())
}

func TestJob_ScaleWithoutAnAgent(t *testing.T) { bubble.Run(t, testJob_ScaleWithoutAnAgent) }
func testJob_ScaleWithoutAnAgent(t *testing.T) {
	const job = "web/prod/shop"
	w := begin(t)
	w.put(job, `{"kind":"service","command":"./serve","resources":{"cpus":0.1,"memory":"64MiB"},"ready":{"after":0}}`)
	task := w.awaitRunning(job, 1)[0]
	scaleWith := func(agents core.Agents) api.ScaleStatus {
		w.deliver(agents)
		bubble.Advance(time.Second)
		j := read[api.Job](w, "/v1/jobs/"+job)
		require.Equal(t, 1, j.Tasks.Unconfirmed)
		require.Equal(t, j.Tasks.Ready, j.Scale.Ready)
		return *j.Scale
	}
	disconnected := core.Agents{Agents: []placement.Agent{{ID: task.Agent, Host: task.Host}}}
	require.Equal(t, api.ScaleStatus{State: api.DeployInProgress}, scaleWith(disconnected))
	afterMasterFailover := core.Agents{Recovered: []string{task.Agent}}
	require.Equal(t, api.ScaleStatus{State: api.DeploySucceeded, Ready: 1}, scaleWith(afterMasterFailover))
}
