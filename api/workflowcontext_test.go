package api

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The value is pinned: a teardown must find what a setup has created under an older executor.
func TestWorkflowContext_UIDDiffersByWorkflowAndSurvivesReruns(t *testing.T) {
	t.Parallel()
	const run = "20260105T013000Z"
	uid := func(c WorkflowContext) string { return c.variables()["PERIGEE_WORKFLOW_UID"] }
	production := uid(WorkflowContext{Job: "data/prod/sales", Run: run})
	require.Equal(t, "20260105t013000z-82659cefc6", production)
	require.NotEqual(t, production, uid(WorkflowContext{Job: "data/staging/sales", Run: run}))
	require.Equal(t, production, uid(WorkflowContext{Job: "data/prod/sales", Run: run + "-00002a", FirstRun: run}))
}
