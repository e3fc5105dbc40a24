package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	productionCron = "shop/prod/report"
	develFiller    = "lab/devel/filler"
)

func TestPreempt_BeforeTheScheduleReplacesARun(t *testing.T) {
	t.Parallel()
	for overlap, wait := range map[string]int{"replace": 30, "queue": 60} {
		t.Run(overlap, func(t *testing.T) {
			c := parallelCluster(t, 1)
			c.must(c.service(develFiller, 15, onFirst))
			c.submit(c.put("cron", productionCron, 4, onFirst,
				`"schedule":{"cron":"* * * * *","overlap":"`+overlap+`"}`))
			j := c.core.jobByKey[productionCron]
			c.run(int(j.nextInstant-c.core.wall())/1000 + wait - 5)
			require.Len(t, c.ready(develFiller), 1)
			c.run(15)
			require.Empty(t, c.ready(develFiller))
			require.Equal(t, taskRunning, j.runs.oldest.task.rec.State)
		})
	}
}

// preemptForVolumeRuns fills all agents, and lets three runs that share a volume preempt. No victim ends by itself.
func preemptForVolumeRuns(t *testing.T) *storageCluster {
	c := parallelCluster(t, 1)
	for _, a := range c.agents {
		c.must(c.service(develFiller+a.name, 15, `"constraints":["host = `+a.name+`"]`))
	}
	c.must(c.put("cron", productionCron, 4, `"schedule":{"cron":"0 0 1 7 *","overlap":"allow"}`))
	c.intercept = func(call Call) {
		if _, isKill := call.(Kill); !isKill {
			c.handle(call)
		}
	}
	for range 3 {
		c.submit(StartRuns{Job: productionCron, Runs: []NewRun{{}}})
	}
	c.must(c.put("cron", productionCron, 4, withData, `"schedule":{"cron":"0 0 1 7 *"}`))
	c.run(70)
	return c
}

func TestPreempt_OnOneAgentForRunsThatShareAVolume(t *testing.T) {
	require.Equal(t, 1, len(preemptForVolumeRuns(t).core.tasks.stopping))
}

func TestPreempt_ClaimEndsOnceTheVolumeIsElsewhere(t *testing.T) {
	c := preemptForVolumeRuns(t)
	cl, claimed := c.core.jobByKey[productionCron].target().class.placing, c.core.tasks.stopping[0].rec.Agent
	require.NotZero(t, c.core.placer.Claims(cl))
	for _, a := range c.agents {
		if a.name != claimed {
			c.end(a, sortedKeys(a.tasks)[0], MesosFailed)
		}
	}
	c.run(20)
	require.NotEqual(t, claimed, c.volumes()[0].Agent)
	require.Zero(t, c.core.placer.Claims(cl))
}
