package daemon

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const mib = 1 << 20

func TestGCSettings(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		available, live uint64
		want            gcSettings
	}{
		"a small state":        {3072, 60, gcSettings{percent: 400, limit: 2744 * mib}},
		"a quarter is garbage": {3072, 384, gcSettings{percent: 200, limit: 2744 * mib}},
		"a million tasks":      {3072, 2100, gcSettings{percent: 100, limit: 2744 * mib}},
		"too large a state":    {3072, 2400, gcSettings{percent: 100, limit: 2800 * mib, lacking: 56 * mib}},
		"less garbage fits":    {3072, 2528, gcSettings{percent: 100, limit: 2808 * mib, lacking: 200 * mib}},
		"too little fits":      {3072, 2720, gcSettings{percent: 100, limit: 2990 * mib, lacking: 416 * mib}},
		"less than the margin": {32, 8, gcSettings{percent: 100, limit: 140 * mib, lacking: 341 * mib}},
	} {
		usage := memoryUsage{live: c.live * mib, overhead: 100 * mib, offHeap: 200 * mib}
		require.Equal(t, c.want, gcSettingsFor(c.available*mib, usage), name)
	}
}

func TestGCSettings_OfAStandby(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		live uint64
		want gcSettings
	}{
		"a small state":       {60, gcSettings{percent: 367, limit: 2724 * mib}},
		"a million tasks":     {1620, gcSettings{percent: 67, limit: 2204 * mib}},
		"little spare memory": {2200, gcSettings{percent: 67, limit: 2575 * mib}},
		"no spare memory":     {2400, gcSettings{percent: 67, limit: 2800 * mib, lacking: 56 * mib}},
	} {
		usage := memoryUsage{live: c.live * mib, overhead: 100 * mib, offHeap: 200 * mib}
		require.Equal(t, c.want, gcSettingsFor(3072*mib, usage).forStandby(usage), name)
	}
}

func TestTuneGC_FollowsTheRoleAtOnce(t *testing.T) {
	restoreGC(t)
	t.Setenv("GOGC", "")
	t.Setenv("GOMEMLIMIT", "")
	onStandby, stop := TuneGC(slog.New(slog.DiscardHandler))
	stop()
	percentAs := func(isStandby bool) int {
		onStandby(isStandby)
		return debug.SetGCPercent(100)
	}
	runtime.GC()
	require.Less(t, percentAs(true), percentAs(false))
}

func TestAvailableMemory(t *testing.T) {
	t.Parallel()
	cgroup := t.TempDir()
	stat := filepath.Join(cgroup, "memory.stat")
	require.NoError(t, os.WriteFile(stat, []byte("hierarchical_memory_limit 900"), 0o644))
	for _, c := range []struct {
		cgroup        string
		machine, want uint64
		source        string
	}{{cgroup, 1000, 900, "cgroup"}, {cgroup, 800, 600, "machine"}, {"", 1000, 750, "machine"}} {
		available, source := availableMemory(c.cgroup, c.machine)
		require.Equal(t, c.want, available)
		require.Equal(t, c.source, source)
	}
}

// restoreGC undoes a test's changes of the collector. Such a test must not be parallel.
func restoreGC(t *testing.T) {
	percent, limit := debug.SetGCPercent(100), debug.SetMemoryLimit(-1)
	t.Cleanup(func() {
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(limit)
	})
}

func TestGCTuner_DoesNotThrashAboveTheLimit(t *testing.T) {
	restoreGC(t)
	var log bytes.Buffer
	tuner, state := gcTuner{log: slog.New(slog.NewTextHandler(&log, nil))}, make([]byte, 128*mib)
	runtime.GC()
	tuner.adjust(64*mib, "cgroup")
	tuner.adjust(64*mib, "cgroup")

	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	live := readMemoryUsage().live
	runtime.KeepAlive(state)

	require.InDelta(t, live+minGarbage, stats.NextGC, minGarbage/2, "the heap may grow before the next collection")
	require.Equal(t, 1, strings.Count(log.String(), "available=64MiB source=cgroup GOMEMLIMIT="), log.String())
	require.Equal(t, 1, strings.Count(log.String(), "running out of memory"), log.String())
}

func TestTuneGC_LeavesTheOperatorsSettings(t *testing.T) {
	restoreGC(t)
	const untouched = 1 << 50
	for _, c := range []struct{ percent, limit string }{{"50", ""}, {"", "1GiB"}, {"", ""}} {
		t.Setenv("GOGC", c.percent)
		t.Setenv("GOMEMLIMIT", c.limit)
		debug.SetMemoryLimit(untouched)
		_, stop := TuneGC(slog.New(slog.DiscardHandler))
		stop()
		require.Equal(t, c.percent+c.limit != "", debug.SetMemoryLimit(-1) == untouched, c)
	}
}
