package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestRollback_AsksBeforeItUndoesARollback(t *testing.T) {
	t.Parallel()
	const job = "web/prod/shop"
	latest := &api.Deploy{Number: 3, From: 2, Kind: api.DeployOfRollback, State: api.DeploySucceeded}
	r := newFakeAPI(t, map[string]any{
		"GET /v1/jobs/" + job:                api.Job{Deploy: 3, RollbackTo: 2, LatestDeploy: latest, Spec: &api.Spec{}},
		"GET /v1/jobs/" + job + "/deploys/2": api.Deploy{Number: 2, State: api.DeploySucceeded, Spec: &api.Spec{}},
	})
	_, _, errs := r.run("rollback", job)
	require.Contains(t, errs, "Deploy 3 was itself a rollback")
	_, _, errs = r.run("rollback", job, "--plan")
	require.Contains(t, errs, "deploy 3 was itself a rollback")
	_, _, errs = r.run("rollback", job, "--to", "2")
	require.NotContains(t, errs, "itself a rollback")
}
