package httpapi

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestConcurrencyLimiter_IsPerCaller(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newConcurrencyLimiter(maxConcurrentPages)
		ctx, leave := context.WithCancel(t.Context())
		var served atomic.Int32
		unread := make(chan struct{})
		for range 3 * maxConcurrentPages {
			go p.withSlot(ctx, "slow", func() { served.Add(1); <-unread })
		}
		synctest.Wait()
		require.EqualValues(t, maxConcurrentPages, served.Load())
		p.withSlot(t.Context(), "other", func() { served.Add(1) })
		require.EqualValues(t, maxConcurrentPages+1, served.Load())

		leave()
		synctest.Wait()
		close(unread)
		synctest.Wait()
		require.EqualValues(t, maxConcurrentPages+1, served.Load(), "requests whose clients have left are not served")
		require.Empty(t, p.callers)
	})
}
