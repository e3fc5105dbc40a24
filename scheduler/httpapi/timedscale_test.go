package httpapi_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestTimedScale_PlanAndDeployWarnAlike(t *testing.T) {
	bubble.Run(t, testTimedScale_PlanAndDeployWarnAlike)
}
func testTimedScale_PlanAndDeployWarnAlike(t *testing.T) {
	const job, warning = "web/test/a", "ends the temporary scale of web/test/a to 3"
	w := begin(t)
	run := func(command string, version, instances int) string {
		_, out, errs := w.runCLI(fmt.Sprintf("job: %s\nkind: service\ninstances: %d\ncommand: ./serve %d\n"+
			"resources: {cpus: 0.05, memory: 32MiB}\n", job, instances, version), command, "-")
		return out + errs
	}
	run("deploy", 1, 1)
	w.mustCLI("", "scale", job, "3", "--for", "2h", "--wait")
	require.Contains(t, run("plan", 1, 1), "nothing to change")
	require.Contains(t, run("plan", 2, 1), "overrides the spec until ")
	require.Contains(t, run("deploy", 2, 1), "3 of 3 instances ready")
	require.Contains(t, run("plan", 2, 3), warning)
	require.Contains(t, run("plan", 3, 2), warning)
	require.Contains(t, run("deploy", 3, 2), warning)
	require.Empty(t, read[api.Job](w, "/v1/jobs/"+job).Timed)
}
