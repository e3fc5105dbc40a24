package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAgentList_QueriesTheTasksOfAnAgentThatTheMasterGivesUp(t *testing.T) {
	const query = "RECONCILE abcd-000001 at a1"
	w := newWorld(t)
	w.play("lead", putChecked(1, `"stop":{"grace":"1m"}`), "agents a1 cpus=8 mem=8192",
		"offer a1 cpus=8 mem=8192", "serve "+checkedJob, "wait 5s", "disconnect", "connect",
		"agents a2 cpus=8 mem=8192; recovered=a1", "wait 10m")
	require.NotContains(t, w.play("agents a2 cpus=8 mem=8192; recovered=a1", "wait 1s"), query)
	require.Contains(t, w.play("agents a2 cpus=8 mem=8192", "wait 1s"), query)
}
