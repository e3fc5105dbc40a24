package core

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/flow"
)

// The job gets a required parameter after the workflow was deployed. The reason quotes its description.
func TestLimit_ReasonOfATask(t *testing.T) {
	w := newBudgetWorld(t, 100)
	w.deploy("a/prod/load", "batch", object{})
	w.deploy("a/prod/flow", "workflow", fan(1, object{"run": "a/prod/load"}))
	table := object{"description": strings.Repeat("x", 1000)}
	w.deploy("a/prod/load", "batch", object{"parameters": object{"table": table}})
	id := w.start("a/prod/flow", 1)[0]
	w.mark("a/prod/flow", id, nil)
	r := w.run("a/prod/flow", id)
	require.Equal(t, runFailed, r.State)
	reason := flow.ReasonOf(r.Resolved[0])
	require.Contains(t, reason, "a/prod/load cannot run with these parameters")
	require.Equal(t, 1<<10, strings.LastIndex(reason, "xx")+2, reason)
}
