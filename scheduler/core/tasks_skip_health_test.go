package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

const checkedService = `put {"job":"web/prod/site","kind":"service","instances":2,` +
	`"health":{"command":{"command":"true"}}}`

func TestSkipHealth_IsRepeatedUntilConfirmed(t *testing.T) {
	t.Parallel()
	const id, message = "abcd-000001", "MESSAGE abcd-000001"
	w := newWorld(t)
	confirm := func(until int64) {
		w.step(Update{Task: id, State: MesosRunning, Source: SourceExecutor,
			Report: &api.Report{Phase: api.PhaseRun, SkipHealthUntil: until}})
	}
	w.play("lead", checkedService, "offer a1 cpus=64 mem=65536", "serve web/prod/site")
	for _, duration := range []string{"1h", "2h"} {
		until := w.now + w.millis(duration)
		require.Contains(t, w.play("skip-health web/prod/site "+duration), message)
		require.Contains(t, w.play("wait 1s"), message)
		confirm(until)
		require.NotContains(t, w.play("wait 5m"), message)
	}
	const end = message + ` {"skip_health":{"until":0,`
	require.Contains(t, w.play("check-health web/prod/site"), end)
	require.Contains(t, w.play("fail over", "update "+id+" RUNNING by=master silent"), end)
	confirm(0)
	require.NotContains(t, w.play("wait 5m"), message)
}

func TestSkipHealth_NewTaskMustKeepRunning(t *testing.T) {
	t.Parallel()
	const offer, ready = "offer a1 cpus=64 mem=65536", "task.ready abcd-000003"
	for name, c := range map[string]struct {
		update string
		before []string
		last   string // makes it ready
	}{
		"passes its check": {last: "update abcd-000003 RUNNING healthy"},
		"health.startup":   {before: []string{"wait 59s"}, last: "wait 1s"},
		"short deadline":   {update: `"deadline":"30s"`, before: []string{"wait 14s"}, last: "wait 1s"},
		"old task is gone": {before: []string{"update abcd-000001 FAILED", "wait 4s"}, last: "wait 1s"},
	} {
		w := newWorld(t)
		w.play("lead", checkedService, offer, "serve "+checkedJob, "skip-health "+checkedJob+" 1h")
		out := w.play(putChecked(2, `"health":{"command":{"command":"false"}},"update":{`+c.update+`}`),
			offer, "update abcd-000003 RUNNING")
		require.Contains(t, out, "health checks are skipped until ", name)
		require.NotContains(t, out+w.play(c.before...), ready, name)
		require.Contains(t, w.play(c.last), ready, name)
		require.True(t, w.core.jobByKey[checkedJob].target().rec.HealthSkipped, name)
	}
}
