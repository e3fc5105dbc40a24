package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPerAgent_DeployWaitsForAnInstanceThatTheLastOneTookDown(t *testing.T) {
	t.Parallel()
	const a1, a2 = "a1 cpus=4 mem=4096", "a2 cpus=4 mem=4096"
	const serve = "serve ops/prod/logs"
	put := func(command string) string {
		return `put {"job":"ops/prod/logs","kind":"service","per_agent":true,"ready":{"after":"0s"},` +
			`"command":"` + command + `","update":{"batch":[1],"stop_first":true,"retries":0,"on_failure":"stop"}}`
	}
	w := newWorld(t)
	out := w.transcript("lead", "agents "+a1+"; "+a2, put("v1"), "offers "+a1+"; "+a2, serve,
		put("v2"), "update abcd-000001 KILLED", "offers "+a1, serve,
		"update abcd-000002 KILLED", "offers "+a2, "update abcd-000004 FAILED exit=1", "wait 10s", "offers "+a2,
		"agents "+a1+"; "+a2, "wait 10s")
	require.Contains(t, out, "deploy.failed")

	const stopsTheOther = "KILL Task:abcd-000003"
	require.NotContains(t, w.transcript(put("v3"), "update abcd-000005 KILLED", "offers "+a2), stopsTheOther)
	require.Contains(t, w.transcript(serve), stopsTheOther)
}

func TestPerAgent_SkipsNoAgentIntoAVersionThatFitsNowhere(t *testing.T) {
	t.Parallel()
	const spec = `{"job":"ops/prod/logs","kind":"service","per_agent":true,"ready":{"after":"0s"},"command":"ship",` +
		`"resources":{"memory":"64MiB","cpus":%d},"update":{"batch":[1],"failures":2,"on_failure":"stop"}}`
	c := newCluster(t, 4)
	c.deploy(fmt.Sprintf(spec, 1))
	c.pass(minute)
	j := c.core.jobByKey["ops/prod/logs"]
	first := j.slot(0).serving()
	c.agents[0].rack = "lost"
	c.deploy(fmt.Sprintf(spec, 20))
	c.pass(9*minute + minute/2)
	c.cutOff("lost", true)
	c.pass(minute)
	require.True(t, j.rollout.rec.Skipped[0])
	c.cutOff("lost", false)
	c.play(c.list())
	c.pass(minute)
	require.Same(t, first, j.slot(0).serving())
}

func TestPerAgentDeploy_GoesOnWithoutAnInstanceWhoseRoomWasTakenInAPause(t *testing.T) {
	c := parallelCluster(t, 3)
	const fields = `"per_agent":true,"update":{"failures":1,"deadline":"1m"}`
	c.must(c.service(frontend, 1, fields))
	a := c.agent(c.ready(frontend)[5].Agent)
	c.must(PauseJob{Job: frontend})
	a.used += a.cpus
	c.reoffer(a)
	c.must(ResumeJob{Job: frontend})
	c.run(200)
	c.must(c.service(frontend, 2, fields))
	c.run(400)
	require.Equal(t, deploySucceeded, c.latestOf(frontend).State)
}
