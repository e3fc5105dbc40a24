package httpapi_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

func TestBefore_ShowsItsLogOnlyToViewers(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const job, spec = "/v1/jobs/web/prod/site", `{"kind":"service","update":{"before":"./migrate"},` + work + `}`
		w := begin(t, withAccess(httpapi.ReadsOpen))
		own, other := w.token("deployer", "web"), w.token("deployer", "ads")
		withSecret := strings.Replace(spec, `"./migrate"`, `{"command":"m","secrets":{"A":"db#owner"}}`, 1)
		require.Contains(t, w.do("PUT", job, withSecret, own).body, "update.before.secrets")

		w.must("PUT", job, spec, own)
		task := w.awaitRunning("web/prod/site--before", 1)[0].ID
		d := read[api.Deploy](w, job+"/deploys/1", own)
		require.Equal(t, task, d.Before.Task)
		require.Contains(t, d.Rollout.Waits, "update.before is running on ")
		require.Contains(t, w.must("POST", job+"/plan", spec, own).body, `"action":"none"`)

		w.mesos.write(task, ".logs/stderr.0", strings.Repeat("early\n", 40)+strings.Repeat("x", 3000)+"\n")
		w.end(task, 3)
		d = read[api.Deploy](w, job+"/deploys/1?wait=1m", own)
		require.Equal(t, api.DeployFailed, d.State)
		require.Equal(t, strings.Repeat("early\n", 29)+strings.Repeat("x", 2048)+"\n", d.Before.Log)
		require.Empty(t, read[api.Deploy](w, job+"/deploys/1", other).Before.Log)
		require.Contains(t, w.must("POST", job+"/plan", spec, own).body, "first runs update.before")
	})
}
