package executor

import (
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
