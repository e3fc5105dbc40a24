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

func TestDeploy_ThatWaitsForAPersonSaysSoEverywhere(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		requireWait := func(health api.JobHealth, action string) {
			t.Helper()
			job, summary := read[api.Job](w, actionsPath), read[api.Summary](w, "/v1/summary")
			require.Equal(t, health, job.Health)
			require.Len(t, read[api.Page[api.Job]](w, "/v1/jobs?health="+string(health)).Items, 1)
			require.Empty(t, summary.Attention, "it pages nobody")
			decision := summary.Deploys[0].Rollout.Decision
			require.Equal(t, decision, job.LatestDeploy.Rollout.Decision)
			if action == "" {
				require.Nil(t, decision)
				require.Zero(t, summary.DeploysWaiting)
				return
			}
			require.Equal(t, action, decision.Action)
			require.Equal(t, 1, summary.DeploysWaiting)
		}
		w.deployTwice(manualStep)
		w.awaitPhase(actionsJob, 2, api.PhasePromotion)
		requireWait(api.HealthDeployWaiting, "promote-deploy")
		w.mesos.setStuck(true)
		w.send("POST " + actionsPath + "/deploys/2/promote")
		requireWait(api.HealthDeploying, "")
		w.send("POST " + actionsPath + "/deploys/2/pause")
		requireWait(api.HealthDeployWaiting, "resume-deploy")

		w.send("POST " + actionsPath + "/rollback")
		w.mesos.setStuck(false)
		w.awaitDeployEnd(actionsJob, 2, api.DeployRolledBack)
		require.Empty(t, w.attention(actionsJob), "a person's rollback is no failed change")
	})
}

func TestSummary_HasAFailedGroupOnlyAsItsJob(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.deploy(actionsJob, site(""))
		w.awaitDeployEnd(actionsJob, 1, api.DeploySucceeded)
		g, err := w.StartGroup(ctx, release(specOf(actionsJob, site(`"command":"./broken"`))), client.WriteOptions{})
		require.NoError(t, err)
		w.eventually("the group ends", func() bool { return w.engine.View().Group(g.ID).State.Terminal() })
		summary := read[api.Summary](w, "/v1/summary")
		require.Len(t, summary.Impacts, 1)
		require.Len(t, summary.Attention, 1)
		require.Equal(t, actionsJob, summary.Attention[0].Job)
	})
}

func TestAttention_FailingCheckNamesAServiceOnALostMachine(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.put("web/prod/db", site(`"instances":1`))
		w.put(actionsJob, site(`"instances":1,"ready":{"tcp":{"port":8081}}`))
		db, task := w.awaitRunning("web/prod/db", 1)[0], w.awaitRunning(actionsJob, 1)[0]
		for failures, check := range []string{"", "refused"} {
			update := w.mesos.update(task.ID, core.MesosRunning,
				&api.Report{Phase: api.PhaseRun, ReadyFailures: failures, ReadyCheck: check})
			update.UUID, update.Healthy = fmt.Append(update.UUID, failures), new(failures == 0)
			w.deliver(update)
		}
		require.Contains(t, w.attention(actionsJob)[0].Diagnosis.NextStep, "check the services that it uses")
		w.mesos.hold(true)
		w.deliver(core.Update{Task: db.ID, Agent: db.Agent, State: core.MesosUnreachable, Source: core.SourceMaster})
		require.Contains(t, read[api.Job](w, actionsPath).Attention[0].Diagnosis.NextStep, "`web/prod/db` is down")
	})
}

func TestDrain_SaysThatItWaitsInVainForAnOnlyInstance(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.listVolumes(actionsJob)
		w.put(actionsJob, site(`"instances":1,"volumes":[{"name":"data","path":"data","size":"1GiB"}]`))
		w.execute(core.Request{Actor: "ann", Op: core.HoldAgents{Hosts: []string{"storage-1"}, Drain: true}})
		bubble.Advance(5 * time.Second)
		require.Contains(t, w.do("GET", "/v1/agents/storage-1", "").body, "can never spare its instances")
	})
}
