package serverset

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A removed set has no jobs, so writing it again would delete the members of a new set at its path.
func TestRetry_SkipsASetThatWasRemoved(t *testing.T) {
	t.Parallel()
	for _, isRemoved := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			e := &ensemble{log: slog.New(slog.DiscardHandler), stats: new(Stats), sets: map[string]*set{}}
			e.mu.Lock()
			s := e.getSet("/shop")
			e.markFailed(s, errors.New("not permitted"))
			if isRemoved {
				e.markWritten(s)
			}
			e.mu.Unlock()
			time.Sleep(retryMax)
			synctest.Wait()
			require.Equal(t, !isRemoved, s.queued)
		})
	}
}
