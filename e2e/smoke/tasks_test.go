package smoke

import (
	"testing"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/lifecycle"
)

func TestTasks_OfPEXFiles(t *testing.T) {
	t.Parallel()
	e2e.RunScenarios(t, e2e.PEXFile{}, lifecycle.Basics...)
}
