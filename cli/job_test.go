package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// TestJobs_ReportCrashLoop checks that a service in a crash loop does not look as if it were
// starting.
func TestJobs_ReportCrashLoop(t *testing.T) {
	t.Parallel()
	jobs := []api.Job{
		{
			Job:       "web/prod/shop",
			Kind:      api.KindService,
			State:     "running",
			Instances: 2,
			Tasks:     api.Counts{Running: 2, Ready: 1, Failing: 1},
		},
	}
	code, out, errs := newFakeAPI(t, map[string]any{"GET /v1/jobs": api.Page[api.Job]{Items: jobs}}).run("job", "list")
	require.Zero(t, code, errs)
	require.Contains(t, out, "1 task keeps failing: `perigee explain web/prod/shop`\n")
}
