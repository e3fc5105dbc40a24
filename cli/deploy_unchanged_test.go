package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

func TestDeploy_OfAFailedSpecFailsUntilTheJobIsReady(t *testing.T) {
	t.Parallel()
	failed := endedDeploy(api.DeployFailed, "exited with status 1")
	for want, failures := range map[int][]string{exit.DeployFailed: {"it already has this spec, which failed"}, 0: {}} {
		written := api.WrittenDeploy{Deploy: *failed}
		written.Failures = failures
		r := newFakeAPI(t, map[string]any{
			"POST " + helloPath + "/deploys": written,
			"POST /v1/deploy-groups": api.WrittenGroup{Changed: true, DeployGroup: api.DeployGroup{
				State: api.DeploySucceeded, Members: []api.DeployGroupEntry{{Job: failed.Job}}, Failures: failures,
			}},
		})
		for _, args := range [][]string{{file(t, oneJob), "--stage", "devel"}, {file(t, threeJobs)}} {
			code, _, errs := r.run(append([]string{"deploy"}, args...)...)
			require.Equal(t, want, code, errs)
			require.Contains(t, errs, strings.Join(failures, ""))
		}
	}
}
