package doctor_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster"
)

func TestExposure_FailsForANewCluster(t *testing.T) {
	t.Parallel()
	p := newInstallation(t, startMesos(t, devcluster.Options{}))
	p.options.Agents = false
	p.settings["API_LISTEN"], p.settings["ACCESS_MODE"] = ":0", "token"
	p.settings["API_PUBLIC_URL"] = "http://127.0.0.1:1"
	require.Regexp(t, "failed exposure: a new cluster does not start: .* plain HTTP → .*plain_http: allow", p.report())
	p.settings["API_PLAIN_HTTP"] = "first_job"
	require.NotContains(t, p.report(), "exposure")
}
