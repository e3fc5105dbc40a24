package cli

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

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

func TestRollback_NamesSecrets(t *testing.T) {
	t.Parallel()
	const job, want = "web/prod/shop", "version 4 of secret web/db (instead of version 5)"
	secrets := []api.RollbackSecret{{Name: "web/db", Version: 4, Note: "instead of version 5"}}
	r := newFakeAPI(t, map[string]any{
		"GET /v1/jobs/" + job:                api.Job{Deploy: 3, RollbackTo: 2, Spec: &api.Spec{}},
		"GET /v1/jobs/" + job + "/deploys/2": api.Deploy{Number: 2, Spec: &api.Spec{}, RollbackSecrets: secrets},
		"POST /v1/jobs/" + job + "/rollback": &api.Problem{Status: http.StatusPreconditionFailed},
	})
	_, _, question := r.run("rollback", job)
	require.Contains(t, question, want)
	_, plan, _ := r.run("rollback", job, "--plan")
	require.Contains(t, plan, want)

	c, err := client.New(r.url)
	require.NoError(t, err)
	shown := shownRollback{to: &api.Deploy{Job: job, Number: 2, RollbackSecrets: secrets}}
	require.NoError(t, shown.checkSecrets(t.Context(), c))
	shown.to.RollbackSecrets = []api.RollbackSecret{{Name: "web/db", Version: 3}}
	require.Equal(t, exit.Superseded, exitCode(shown.checkSecrets(t.Context(), c)))
	code, _, _ := r.run("rollback", job, "--yes")
	require.Equal(t, exit.Superseded, code)
}

func TestRollback_RequestsWhatItShowed(t *testing.T) {
	t.Parallel()
	shown := shownRollback{job: &api.Job{Revision: 5, IntentRevision: 70}, to: &api.Deploy{Number: 2}}
	var r api.RollbackRequest
	shown.bind(&r)
	require.Equal(t, api.RollbackRequest{To: 2, BasedOn: new(uint64(70))}, r)
}
