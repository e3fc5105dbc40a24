package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

func TestSecretRollback_SaysWhatItHasStored(t *testing.T) {
	t.Parallel()
	const route = "POST /v1/secrets/web/db/rollback"
	users := []api.SecretUser{{Job: "web/prod/shop", Deploys: true}}
	r := newFakeAPI(t, map[string]any{route: api.WrittenSecret{Version: 3, Restores: 1, Changed: true, Users: users}})
	code, out, errs := r.run("secret", "rollback", "web/db")
	require.Zero(t, code, errs)
	require.Equal(t, "Stored web/db (version 3), with the values of version 1.\nIt is deployed to web/prod/shop.\n", out)

	code, _, errs = r.run("secret", "rollback", "web/db", "--to", "0")
	require.Equal(t, exit.Usage, code)
	require.Contains(t, errs, "versions begin at 1")

	r = newFakeAPI(t, map[string]any{route: api.WrittenSecret{Version: 3, Restores: 1}})
	code, out, errs = r.run("secret", "rollback", "web/db")
	require.Zero(t, code, errs)
	require.Contains(t, out, "has the values of version 1 already: nothing was changed")
}
