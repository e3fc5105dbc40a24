package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

func TestShow_PrintsOnlyTheNamedObject(t *testing.T) {
	t.Parallel()
	scheduler := newFakeAPI(t, map[string]any{
		"GET /v1/holds":       api.Page[api.HeldWork]{Items: []api.HeldWork{{Work: "deploys"}, {Work: "crons"}}},
		"GET /v1/quarantines": api.Page[api.Quarantine]{Items: []api.Quarantine{{Name: "a/b/c"}, {Name: "d/e/f"}}},
	})
	for _, c := range []struct{ noun, name, other string }{
		{"hold", "crons", "deploys"}, {"quarantine", "d/e/f", "a/b/c"},
	} {
		code, out, errs := scheduler.run(c.noun, "show", c.name)
		require.Zero(t, code, errs)
		require.Contains(t, out, c.name)
		require.NotContains(t, out, c.other)

		code, _, errs = scheduler.run(c.noun, "show", "none")
		require.Equal(t, exit.NotFound, code)
		require.Contains(t, errs, "`perigee "+c.noun+" list` lists them")
	}
}
