package sources

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/probe"
)

func targetIn(store, n int) target {
	return target{source: source{store: fmt.Sprint(store)}, key: key{location: fmt.Sprint(store, "/", n)}}
}

func TestQueue_BoundsItsWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var started atomic.Int64
		q := newQueue(t.Context(), func(ctx context.Context, _ target) (result, bool) {
			started.Add(1)
			<-ctx.Done()
			return result{}, true
		})
		for n := range workersPerStore + maxBacklog {
			require.NotNil(t, q.request(targetIn(0, n), routine))
			synctest.Wait()
		}
		require.Nil(t, q.request(targetIn(0, -1), routine))
		require.EqualValues(t, workersPerStore, started.Load())
		for store := range 100 {
			q.request(targetIn(store, 0), routine)
		}
		synctest.Wait()
		require.EqualValues(t, maxConcurrent, started.Load())
	})
}

func TestQueue_PacesABacklog_AndServesUsersFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var checks atomic.Int64
		queued := make(chan struct{})
		q := newQueue(t.Context(), func(context.Context, target) (result, bool) {
			<-queued
			checks.Add(1)
			return result{Result: probe.Result{Outcome: probe.Readable}}, true
		})
		for n := range 1000 {
			q.request(targetIn(0, n), routine)
		}
		close(queued)
		await(t.Context(), 999*time.Millisecond, []<-chan struct{}{q.request(targetIn(0, 999), routine)})
		require.EqualValues(t, 20, checks.Load())
		for range maxChecksPerMinute {
			<-q.request(targetIn(0, 999), urgent)
		}
		require.Less(t, checks.Load(), int64(50))
		require.Nil(t, q.request(targetIn(0, 999), urgent))
	})
}
