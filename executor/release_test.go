package executor

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReleaseTimer_FiresSoonAndThenPeriodically(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, released := time.Now(), make(chan time.Duration)
		s := &shared{idleTimer: newReleaseTimer(func() { released <- time.Since(start) })}
		defer s.idleTimer.Stop()
		s.releaseIdleMemory()
		require.Equal(t, idleReleaseDelay, <-released)
		require.Equal(t, idleReleaseDelay+releaseInterval, <-released)
	})
}

func TestReleaseGarbage_OnlyAboveTheLimit(t *testing.T) {
	releaseMemory()
	last := allocatedAtRelease.Load()
	releaseGarbage()
	require.Equal(t, last, allocatedAtRelease.Load())
	runtime.KeepAlive(make([]byte, maxGarbage+1))
	releaseGarbage()
	require.Greater(t, allocatedAtRelease.Load(), last)
}
