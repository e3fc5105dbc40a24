package core

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAutoMemory_FailuresOnlyRaiseTheEstimate(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.play("lead", `put {"job":"ci/prod/test","kind":"batch","resources":{"cpus":1,"memory":"1GiB"},"auto_memory":{}}`)
	launch := regexp.MustCompile(`LAUNCH (\S+) .* mem (\d+) `)
	// runUntil ends a new run with an update, and returns the MiB that the run had.
	runUntil := func(update string) string {
		out := w.play("run ci/prod/test", "offer a1 cpus=4 mem=8192")
		match := launch.FindStringSubmatch(out)
		require.NotNil(t, match, out)
		w.play("update " + match[1] + " " + update)
		return match[2]
	}
	const earlyFailure = "FAILED exit=1 used=5 exited with status 1"

	require.Equal(t, "1024", runUntil(earlyFailure))
	require.Equal(t, "1024", runUntil("FINISHED used=400"), "after a first run that failed early")
	for range 6 {
		require.Equal(t, "512", runUntil(earlyFailure), "while the build is broken")
	}
	require.Equal(t, "512", runUntil("FAILED exit=1 used=500 exited with status 1"))
	require.Equal(t, "640", runUntil("FINISHED used=400"), "after a failure that used more than expected")
}

func TestAutoMemory_RunningOutOfMemoryDoesNotLowerTheEstimate(t *testing.T) {
	t.Parallel()
	const run, offer = "run ci/prod/test", "offer a1 cpus=4 mem=8192"
	const outOfMemory = " FAILED by=agent reason=CONTAINER_LIMITATION_MEMORY Memory limit exceeded"
	w := newWorld(t)
	w.play("lead", `put {"job":"ci/prod/test","kind":"batch","resources":{"cpus":1,"memory":"1GiB"},"auto_memory":{}}`)
	w.play(run, run, offer, "update abcd-000002 FINISHED used=100")
	w.play(run, offer, "update abcd-000006"+outOfMemory)
	require.Contains(t, w.play(offer), " mem 256 ")

	w.play("update abcd-000004 FINISHED used=800", "update abcd-000007"+outOfMemory)
	require.Contains(t, w.play(run, offer), " mem 1024 ")
}
