package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

// An unset variable in a script must not stand for the job's own team.
func TestGrantRemove_RejectsAnEmptyTeam(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{"DELETE /v1/identity/grants/shop/prod/web": api.Changed{Changed: true}})
	code, _, errs := r.run("identity", "grant", "remove", "shop/prod/web", "")
	require.Equal(t, exit.Usage, code, errs)
	require.Empty(t, r.lastWrite())

	code, _, errs = r.run("identity", "grant", "remove", "shop/prod/web", "shop")
	require.Zero(t, code, errs)
}
