package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPool_GrantsByPriority(t *testing.T) {
	w := newWorld(t)
	w.play("lead", "pool a/db 1", `put {"job":"a/prod/x","kind":"workflow","tasks":{`+
		`"a":{"pool":"db","command":"a","priority":-100},"b":{"pool":"db","command":"b","priority":-100},`+
		`"z":{"pool":"db","command":"z","priority":1000},"next":{"pool":"db","command":"n","needs":["z"],"priority":5}}}`,
		`put {"job":"a/prod/y","kind":"workflow","tasks":{"m":{"pool":"db","command":"m"}}}`,
		"run a/prod/x", "run a/prod/y", "fail over")
	for _, task := range []string{"x--z", "x--next", "y--m", "x--a", "x--b"} {
		require.Len(t, w.live("a/prod/"+task), 1, task)
		require.Equal(t, "1 slots are in use", w.core.DescribeWorkflows()["pool a/db"])
		w.do("end a/prod/" + task + " FINISHED")
	}
}

func TestPool_IsFreeDuringABackoff(t *testing.T) {
	for _, between := range []string{"wait 1s", "fail over", "pause a/prod/x"} {
		w := newWorld(t)
		w.play("lead", "pool a/db 1", `put {"job":"a/prod/x","kind":"workflow","tasks":{`+
			`"t":{"pool":"db","command":"t","retries":2,"restart":{"min":"5m"}}}}`,
			`put {"job":"a/prod/y","kind":"workflow","tasks":{"t":{"pool":"db","command":"t"}}}`,
			"run a/prod/x", "run a/prod/y", "end a/prod/x--t FAILED")
		require.Len(t, w.live("a/prod/y--t"), 1)

		w.play(between, "wait 6m", between, "resume a/prod/x", "offer a2 cpus=8 mem=8192")
		require.Equal(t, taskPending, w.live("a/prod/x--t")[0].State)
		require.Equal(t, "waits for a slot of the pool a/db", w.core.Observe().Pending["a/prod/x--t"][0].Summary)
		w.play("end a/prod/y--t FINISHED", "run a/prod/y")
		require.Empty(t, w.live("a/prod/y--t"), "the retry has the slot")
		w.play("offer a2 cpus=8 mem=8192", "end a/prod/x--t FINISHED")
		require.Len(t, w.live("a/prod/y--t"), 1)
	}
}

func TestWorkflow_RetryWaitsInAPause(t *testing.T) {
	for _, between := range []string{"wait 1s", "fail over"} {
		w := newWorld(t)
		w.play("lead", `put {"job":"a/prod/x","kind":"workflow","tasks":{"t":{"command":"t","retries":2}}}`,
			"run a/prod/x", "end a/prod/x--t FAILED", "pause a/prod/x", "wait 1m", between, "offer a2 cpus=8 mem=8192")
		require.Equal(t, taskPending, w.live("a/prod/x--t")[0].State)
		w.play("resume a/prod/x", "offer a3 cpus=8 mem=8192")
		require.NotEqual(t, taskPending, w.live("a/prod/x--t")[0].State)
	}
}
