package hunt

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// operations must all be accepted, or else the generator has stopped producing valid requests.
var operations = []string{"PutJob", "PutGroup", "PlanJobs", "RollBack", "RemoveJob", "ScaleJob", "StartRuns",
	"StageInputs", "Backfill", "MarkTask", "CancelRun", "CancelRuns", "SetPool", "SetSecret", "CreateWebhook"}

// TestHunt runs the first seeds. `make hunt` runs more, and also counts basic blocks.
func TestHunt(t *testing.T) {
	testtier.Require(t, testtier.Integration)
	report, err := Run(Options{First: 1, Seeds: 12})
	require.NoError(t, err)
	t.Log(report)
	for _, name := range operations {
		require.Positive(t, report.Accepted[name], "no %s was accepted", name)
	}
}
