package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestScale_WaitEndsIfBeforeNeverSucceeded(t *testing.T) {
	t.Parallel()
	d := endedDeploy(api.DeployFailed, "")
	r := newFakeAPI(t, map[string]any{
		"PUT " + helloPath + "/instances": api.Written{Job: d.Job, Changed: true, Warnings: []string{"few agents"},
			Outcome: api.Outcome{State: api.OutcomeFailed, Reason: "no instance starts until update.before has succeeded"}},
	})
	code, _, errs := r.run("scale", d.Job, "2", "--wait", "--timeout", "1m")
	require.NotZero(t, code)
	require.Contains(t, errs, "no instance starts until update.before has succeeded")
	require.Contains(t, errs, "warning: few agents")
}

func TestSecretSet_SuggestsBounceOnlyForServices(t *testing.T) {
	t.Parallel()
	for _, kind := range []api.Kind{api.KindService, api.KindBatch} {
		r := newFakeAPI(t, map[string]any{
			"POST /v1/secrets/web/db": api.WrittenSecret{
				Changed: true, Users: []api.SecretUser{{Job: "web/devel/hello--before"}},
			},
			"GET " + helloPath + "--before": api.Job{Kind: kind},
		})
		_, out, errs := r.run("secret", "set", "web/db", "password=example-value")
		require.Contains(t, out, "get it when they start", errs)
		require.Equal(t, kind == api.KindService, strings.Contains(out, "bounce"), out)
	}
}

func TestRollback_ToTheCurrentDeploy(t *testing.T) {
	t.Parallel()
	d := endedDeploy(api.DeploySucceeded, "")
	r := newFakeAPI(t, map[string]any{
		"POST " + helloPath + "/rollback": api.WrittenDeploy{Deploy: *d, Failures: []string{}},
	})
	code, out, errs := r.run("rollback", d.Job, "--to", "4", "--yes")
	require.Zero(t, code, errs)
	require.Contains(t, out, "Nothing to change")
}

func TestFormatValue_KeepsShellOperators(t *testing.T) {
	require.Contains(t, formatValue(map[string]any{"command": "a >>b && c"}), "a >>b && c")
}
