package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKill_GraceShortensAStop(t *testing.T) {
	const id = "abcd-000001"
	w := newWorld(t)
	w.play("lead", putChecked(1, `"stop":{"drain":"5m","grace":"15m"}`), "offer a1 cpus=8 mem=8192",
		"serve "+checkedJob, "wait 5s", "kill "+id)
	kill := func(grace int64) string {
		w.out.Reset()
		w.step(Request{ID: 1, Op: KillTask{Task: id, Grace: &grace}})
		return w.out.String()
	}
	require.Contains(t, kill(30_000), "Grace:30000")
	require.NotContains(t, kill(60_000), "Grace:", "a stop never gets longer")
	require.Contains(t, w.play("fail over"), "Grace:30000")
	require.Contains(t, kill(0), "Grace:0")
}

func TestKill_IsRepeatedWhenTheAgentReturnsToANewMaster(t *testing.T) {
	const id = "abcd-000001"
	for _, sign := range []string{"agents a1 cpus=8 mem=8192", "offer a1 cpus=8 mem=8192"} {
		w := newWorld(t)
		w.play("lead", putChecked(1, `"stop":{"grace":"1m"}`), "agents a1 cpus=8 mem=8192",
			"offer a1 cpus=8 mem=8192", "serve "+checkedJob, "wait 5s", "disconnect", "connect",
			"agents a2 cpus=8 mem=8192; recovered=a1")
		require.Contains(t, w.play("kill "+id), "KILL Task:"+id, "the master drops this one")
		require.NotContains(t, w.play("wait 1s", "agents a2 cpus=8 mem=8192; recovered=a1"), "KILL")
		require.Contains(t, w.play(sign), "KILL Task:"+id, sign)
		require.NotContains(t, w.play(sign), "KILL", "one return causes one KILL")
	}
}
