package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestIdentity_IsNeverSilentlyIneffective(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.core.cfg.Identity = true
	c.deploy(`{"job":"shop/prod/etl","kind":"batch","identity":{"aws_role":"arn:aws:iam::123456789012:role/shop"}}`)
	_, err := c.send(Request{Op: StartRuns{Job: "shop/prod/etl",
		Runs: []NewRun{{Env: map[string]string{"AWS_ACCESS_KEY_ID": "mine"}}}}})
	require.Equal(t, "runs[0].env.AWS_ACCESS_KEY_ID", err.Fields[0].Location)

	c.submit(StartRuns{Job: "shop/prod/etl", Runs: make([]NewRun, 1)})
	task := c.core.jobByKey["shop/prod/etl"].runs.first.task
	c.play(Update{Task: task.rec.Id, State: MesosRunning, Source: SourceExecutor,
		Report: &api.Report{Phase: api.PhaseRun, Expires: "its identity tokens cannot be renewed"}})
	require.Equal(t, "its identity tokens cannot be renewed", task.rec.Message)

	c.deploy(`{"job":"shop/prod/daily","kind":"workflow","tasks":{"load":{"run":"shop/prod/etl"}}}`)
	_, err = c.send(Request{Op: GrantJob{Job: "shop/prod/daily", Team: "shop", Role: "viewer"}})
	require.ErrorContains(t, err, "grant the role to shop/prod/daily--TASK")
}
