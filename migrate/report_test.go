package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestReport_AdvisesCopy(t *testing.T) {
	t.Parallel()
	plain := &Job{Spec: &api.Spec{Job: "web/prod/plain"}}
	built := &Job{Spec: &api.Spec{Job: "web/prod/built", Artifacts: []api.Artifact{{URI: "https://b/a.pex"}}}}
	text, unresolved := renderReport("Aurora", []*Job{plain, built})
	require.Regexp(t, "`copy: true`.*\nJobs: web/prod/built\\.", text)
	require.Zero(t, unresolved)
	require.Nil(t, built.Spec.Artifacts[0].Copy)
	text, _ = renderReport("Aurora", []*Job{plain})
	require.NotContains(t, text, "copy")
}
