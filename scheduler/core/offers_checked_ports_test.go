package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckedPort_KeepsJobsApart(t *testing.T) {
	const first, second, offer = "web/prod/site", "other/prod/site", "offer a1 cpus=8 mem=8192"
	put := func(job string, health, ready int) string {
		return fmt.Sprintf(`put {"job":%q,"kind":"service","instances":1,"health":{"tcp":{"port":"%d"}},`+
			`"ready":{"tcp":{"port":"%d"}}}`, job, health, ready)
	}
	w := newWorld(t)
	require.Contains(t, w.play("lead", put(first, 9190, 9191), offer), "LAUNCH")
	require.NotContains(t, w.play("fail over", put(second, 9191, 9191), offer), "LAUNCH")
	reason := w.play("pending")
	require.Contains(t, reason, "has assigned 9191 to a job of another team or stage, which would answer")
	require.NotContains(t, reason, first)
	require.Contains(t, w.play(put("other/prod/next", 9192, 9192), offer), "LAUNCH")

	w.play("update "+w.live(first)[0].Id+" FAILED", offer, "wait 1m", offer)
	require.Empty(t, w.live(second)[0].Agent, "a service keeps its port while it restarts")

	w.play("remove "+first, "update "+w.live(first)[0].Id+" KILLED", offer)
	require.Equal(t, "a1", w.live(second)[0].Agent)
}
