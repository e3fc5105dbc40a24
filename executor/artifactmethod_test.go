package executor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestSlowCopyAdvice(t *testing.T) {
	t.Parallel()
	advice := func(a api.Artifact, took time.Duration) string {
		return (&task{definition: &api.Definition{Spec: api.Spec{Artifacts: []api.Artifact{a}}}}).slowCopyAdvice(took)
	}
	const slow = 1001 * time.Millisecond
	require.Empty(t, advice(api.Artifact{SHA256: "1"}, time.Second))
	require.Contains(t, advice(api.Artifact{SHA256: "1"}, slow), "with copy: false")
	require.Contains(t, advice(api.Artifact{}, slow), "with a sha256 and copy: false")
}
