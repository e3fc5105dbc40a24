package httpapi

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestPageTurns_LimitOneCallerOnly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newCallerTurns(maxPages)
		ctx, leave := context.WithCancel(t.Context())
		var served atomic.Int32
		unread := make(chan struct{})
		for range 3 * maxPages {
			go p.with(ctx, "slow", func() { served.Add(1); <-unread })
		}
		synctest.Wait()
		require.EqualValues(t, maxPages, served.Load())
		p.with(t.Context(), "other", func() { served.Add(1) })
		require.EqualValues(t, maxPages+1, served.Load())

		leave()
		synctest.Wait()
		close(unread)
		synctest.Wait()
		require.EqualValues(t, maxPages+1, served.Load(), "requests whose clients have left are not served")
		require.Empty(t, p.callers)
	})
}
