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
