package core

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// crashWith is crash with a last line of output.
func (c *storageCluster) crashWith(t *record.Task, line string) {
	c.end(c.agent(t.Agent), t.Id, MesosFailed)
	last := len(c.waiting) - 1
	update := c.waiting[last].(Update)
	update.Message = "exited with status 1 after 2s; its last line on stderr: " + line
	c.waiting[last] = update
	c.run(20)
}

func TestDiagnosis_IgnoresAnInstanceThatHasRecovered(t *testing.T) {
	c := parallelCluster(t, 1)
	const fields = `"instances":3,"update":{"retries":1,"strategy":"canary","steps":[{"instances":2,"manual":true}]}`
	c.must(c.service(frontend, 1, fields))
	c.must(c.service(frontend, 2, fields))
	require.Equal(t, []uint32{2, 2, 1}, c.servedDeploys(frontend))
	c.crashWith(c.ready(frontend)[0], "a hiccup")
	c.crashWith(c.ready(frontend)[1], "no database")
	c.crashWith(c.ready(frontend)[1], "no database")
	d := c.latestOf(frontend)
	require.Equal(t, deployRolledBack, d.State)
	require.Equal(t, `The command exited with status 1: "no database".`, diagnose.OfDeploy(d, "").Cause)
}

func TestDiagnosis_SaysWhatARollbackHasLeftBehind(t *testing.T) {
	c := parallelCluster(t, 3)
	const never = `"unreachable":{"never":true}`
	c.must(c.service(frontend, 1, manualCanary, never))
	c.cutOff(c.agent(c.ready(frontend)[2].Agent).rack, true)
	c.must(c.service(frontend, 2, manualCanary, never))
	for c.latestOf(frontend).State == deployInProgress {
		c.crashWith(c.ready(frontend)[0], "no database")
	}
	d := c.latestOf(frontend)
	require.Contains(t, d.Reason, "instance 2 is away")
	require.Equal(t, "Deploy 2 was rolled back, but not all instances are back: instance 2 is away.",
		diagnose.OfDeploy(d, "").Consequence)
}

func TestDiagnosis_CountsTowardTheBudgetOfAStep(t *testing.T) {
	c := parallelCluster(t, 1)
	const size = 2000
	before := c.core.costs.spent.Bytes
	c.core.emit(&record.Event{Type: "run.failed", Diagnosis: &record.Diagnosis{Cause: strings.Repeat("x", size)}})
	require.GreaterOrEqual(t, c.core.costs.spent.Bytes-before, size)
}
