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

func TestExplain_SaysThatTheKeptSetIsIncompleteWhileTasksArePending(t *testing.T) {
	t.Parallel()
	const job, waits = "web/prod/shop", "only 1 of 2 instances of deploy 1 are ready for a rollback"
	latest := &api.Deploy{Job: job, Number: 2, State: api.DeploySucceeded,
		Rollout: &api.Rollout{Phase: api.PhaseKeeping, Waits: waits}}
	r := newFakeAPI(t, map[string]any{
		"GET /v1/jobs/" + job: api.Job{
			Job: job, Kind: api.KindService, LatestDeploy: latest, Pending: []api.PendingReason{{}},
		},
		"GET /v1/jobs/" + job + "/tasks": struct{}{},
	})
	_, out, errs := r.run("explain", job)
	require.Contains(t, out, waits, errs)
	require.Contains(t, out, "waits for the old set")
}
