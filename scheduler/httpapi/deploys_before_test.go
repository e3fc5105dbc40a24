package httpapi_test

import (
	"strings"
	"testing"
	"time"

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

func TestBefore_BeyondTheQuota(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const job = "/v1/jobs/web/prod/site"
		const spec = `{"kind":"service","command":"./serve","resources":{"cpus":0.1,"memory":"64MiB"},
			"update":{"before":{"command":"./migrate","resources":{"cpus":0.2,"memory":"64MiB"}},"deadline":"10s"}}`
		w := begin(t)
		w.do("PUT", "/v1/jobs/web/prod/other",
			`{"kind":"service","command":"./serve","resources":{"cpus":0.1,"memory":"64MiB"}}`)
		planWith := func(cpus string) string {
			w.do("PUT", "/v1/quotas/web", `{"production":{"cpus":`+cpus+`}}`)
			bubble.Advance(2 * time.Second)
			return w.do("POST", job+"/plan", spec).body
		}
		require.NotContains(t, planWith("0.3"), "cannot start")
		p := planWith("0.2")
		require.Contains(t, p, "update.before cannot start: the quota of team web")
		require.NotContains(t, p, `"fits":true`)

		w.do("PUT", job, spec)
		bubble.Advance(time.Minute)
		require.Empty(t, w.awaitDeployEnd("web/prod/site", 1, api.DeployFailed).Before.Task, "it has no log")
	})
}

func TestBefore_RollbackAfterItsFailureChangesNothing(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const job, spec = "web/prod/site", `{"kind":"service","ready":{"after":0},` + work
		w := begin(t)
		for i, version := range []string{"1", "2"} {
			w.put(job, spec+`,"env":{"V":"`+version+`"}}`)
			w.awaitDeployEnd(job, uint32(i+1), api.DeploySucceeded)
		}
		w.put(job, spec+`,"update":{"before":"./migrate"}}`)
		w.end(w.awaitRunning(job+"--before", 1)[0].ID, 1)
		w.awaitDeployEnd(job, 3, api.DeployFailed)
		require.Contains(t, w.do("POST", "/v1/jobs/"+job+"/rollback", `{}`).body,
			"deploy 3 failed, so web/prod/site is already on deploy 2")
		require.EqualValues(t, 3, read[api.Job](w, "/v1/jobs/"+job).LatestDeploy.Number)
	})
}

func TestBefore_NamesItsPausedJob(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const job, cause = "/v1/jobs/web/prod/site", "pending: web/prod/site--before is paused: resume it"
		w := begin(t)
		deploy := func(command string) {
			w.put("web/prod/site", `{"kind":"service","update":{"before":"`+command+`","deadline":"10s"},`+work+`}`)
		}
		deploy("./broken")
		w.awaitDeployEnd("web/prod/site", 1, api.DeployFailed)
		require.Equal(t, 200, w.do("POST", job+"--before/pause", `{}`).status)

		deploy("./migrate")
		require.Equal(t, "update.before is "+cause, read[api.Deploy](w, job+"/deploys/2").Rollout.Waits)
		require.Contains(t, read[api.Deploy](w, job+"/deploys/2?wait=1m").Reason, cause)
	})
}

func TestBefore_MasksSecretsInItsLog(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t, withSecretKeys)
		w.setSecret("web/db", `{"fields":{"owner":"swordfish"}}`)
		w.put("web/prod/site", `{"kind":"service","secrets":{"A":"db#owner"},"update":{"before":"m"},`+work+`}`)
		task := w.awaitRunning("web/prod/site--before", 1)[0].ID
		w.mesos.write(task, ".logs/stderr.0", "failed with swordfish\n")
		w.end(task, 3)
		d := read[api.Deploy](w, "/v1/jobs/web/prod/site/deploys/1?wait=1m")
		require.Equal(t, "failed with ***\n", d.Before.Log)
	})
}
