package executor

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/artifact"
	"github.com/perigee-sched/perigee/internal/retry"
)

func TestTimeout_ExcludesCopiesUpToALimit(t *testing.T) {
	t.Parallel()
	const timeout, maxPause = 10 * time.Second, 30 * time.Minute
	for _, copyTime := range []time.Duration{0, time.Minute, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			task := &task{config: Config{FetchTotal: maxPause},
				definition: &api.Definition{Spec: api.Spec{Timeout: api.Duration(timeout)}}}
			start := time.Now()
			ctx, cancel := task.withTimeout(t.Context())
			defer cancel()
			time.Sleep(timeout / 2) // a download
			done := artifact.BeginCopy(ctx)
			_ = retry.Sleep(ctx, copyTime)
			done()
			<-ctx.Done()
			require.Equal(t, timeout+min(copyTime, maxPause), time.Since(start))
			require.EqualError(t, context.Cause(ctx), "timed out after 10s")
		})
	}
}

func TestCopyProgress_EachReportAnnouncesTheNext(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		var reports []string
		reportCopyProgress(ctx, func(c api.CacheCopy) { reports = append(reports, c.Elapsed.String()+"+"+c.Next.String()) })
		require.Equal(t, []string{"1s+1s", "2s+2s", "4s+4s", "8s+8s", "16s+10s", "26s+10s"}, reports)
	})
}
