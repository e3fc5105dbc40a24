package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestQuarantine(t *testing.T) {
	t.Parallel()
	q := api.Quarantine{Kind: api.QuarantineJob, Name: "web/prod/shop", Reason: "it failed", Since: time.Now()}
	r := newFakeAPI(t, map[string]any{
		"GET /v1/quarantines":          api.Page[api.Quarantine]{Items: []api.Quarantine{q}},
		"POST /v1/quarantines/release": api.Changed{Changed: true},
		"GET /v1/jobs/web/prod/shop": api.Job{
			Job: q.Name, Kind: api.KindService, State: "running", Quarantine: &q,
		},
		"GET /v1/jobs/web/prod/shop/tasks": api.Page[api.Task]{},
		"GET /v1/tasks":                    api.Page[api.Task]{},
	})
	const notice = "web/prod/shop is quarantined: it failed; nothing starts or stops for it until " +
		"`perigee quarantine remove web/prod/shop`"
	for _, tc := range []struct {
		args []string
		want string
	}{
		{[]string{"quarantine", "list"}, "web/prod/shop +job .* it failed"},
		{[]string{"quarantine", "remove", q.Name}, "web/prod/shop is released"},
		{[]string{"status", q.Name}, notice},
		{[]string{"explain", q.Name}, notice},
	} {
		code, out, errs := r.run(tc.args...)
		require.Zero(t, code, errs)
		require.Regexp(t, tc.want, out)
	}
}
