package daemon

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
)

// By default, Go lets the heap grow to twice its live size between collections. Nearly all of a large scheduler's heap
// is long-lived, so it trades some CPU time for much memory by collecting sooner.
const (
	defaultGCPercent = 100
	minGCPercent     = 25
	maxGarbage       = 512 << 20 // bytes, unless that is less than minGCPercent
	gcTuneInterval   = 500 * time.Millisecond
)

// gcPercent returns the GOGC for a live heap of some bytes.
func gcPercent(live uint64) int {
	return int(min(max(100*maxGarbage/max(live, 1), minGCPercent), defaultGCPercent))
}

// tuneGC adapts GOGC to the live heap until ctx ends, unless the operator has configured the collector.
func tuneGC(ctx context.Context) error {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		<-ctx.Done()
		return nil
	}
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for current := defaultGCPercent; retry.Sleep(ctx, gcTuneInterval) == nil; {
		metrics.Read(live)
		if percent := gcPercent(live[0].Value.Uint64()); percent != current {
			debug.SetGCPercent(percent)
			current = percent
		}
	}
	return nil
}
