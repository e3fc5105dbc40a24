package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/memcg"
	"github.com/perigee-sched/perigee/internal/retry"
)

// Each collection marks the whole state, so the collector's share of the CPU time falls with the garbage that may
// accumulate between two. A scheduler therefore spends spare memory on garbage, and saves only near its limit.
const (
	// Between these values of GOGC, garbage may take a quarter of the memory.
	minGCPercent, maxGCPercent = 100, 400
	// The margin for the kernel, for child processes, and for growth between two adjustments is this much, plus
	// 1/marginDivisor of the memory.
	minMargin, marginDivisor = 32 << 20, 32
	// A scheduler lacks memory unless it has room for garbage of 1/garbageDivisor of the live heap. It gives up half of
	// the margin for that.
	garbageDivisor = 8
	// GOMEMLIMIT always leaves room for this much garbage, or for 1/minGarbageDivisor of the live heap. With less, the
	// collector would run continuously, and a leader that barely responds is worse than one that is killed.
	minGarbage, minGarbageDivisor = 32 << 20, 16
	// A standby collects earlier than a leader, by 1/takeoverDivisor of the live heap. A takeover allocates less than
	// that, so it does not set off a collection, which takes seconds with a million tasks.
	takeoverDivisor = 3

	gcTuneInterval = 500 * time.Millisecond
)

// memoryUsage describes the memory of a process, in bytes.
type memoryUsage struct {
	live     uint64 // heap objects that the last collection found reachable
	overhead uint64 // the rest of what GOMEMLIMIT counts, except garbage and free pages
	offHeap  uint64 // resident, but not counted by GOMEMLIMIT: SQLite's caches and the program's code
}

// gcSettings are values for GOGC and GOMEMLIMIT.
type gcSettings struct {
	percent int
	limit   uint64
	lacking uint64 // how much more memory the process should have
}

// gcSettingsFor returns the settings for a process that may use some bytes in all.
func gcSettingsFor(available uint64, u memoryUsage) gcSettings {
	margin := minMargin + available/marginDivisor
	reserved := margin + u.offHeap
	needed := reserved + u.overhead + u.live + neededGarbage(u)
	least := reserved + u.overhead + u.live + max(u.live/minGarbageDivisor, minGarbage)
	lacking := needed - min(needed, available)
	total := max(available+min(lacking, margin/2), least)
	percent := min(max(100*(available/4)/max(u.live, 1), minGCPercent), maxGCPercent)
	return gcSettings{percent: int(percent), limit: total - reserved, lacking: lacking}
}

// forStandby returns the settings that keep room for a takeover, as far as there is spare memory.
func (s gcSettings) forStandby(u memoryUsage) gcSettings {
	needed := u.overhead + u.live + neededGarbage(u)
	spare := s.limit - min(needed, s.limit)
	s.limit -= min(spare, u.live/takeoverDivisor)
	s.percent -= 100 / takeoverDivisor
	return s
}

// neededGarbage returns the room for garbage without which a scheduler lacks memory.
func neededGarbage(u memoryUsage) uint64 { return max(u.live/garbageDivisor, minGarbage) }

// TuneGC keeps GOGC and GOMEMLIMIT in line with the available memory and the live heap until stop is called, unless the
// operator has set either. They apply to the whole process, so Run leaves this to its caller. onStandby is for
// Options.OnStandby, and may be nil.
func TuneGC(log *slog.Logger) (onStandby func(bool), stop func()) {
	if percent, limit := os.Getenv("GOGC"), os.Getenv("GOMEMLIMIT"); percent != "" || limit != "" {
		log.Info("the environment configures the garbage collector", "GOGC", percent, "GOMEMLIMIT", limit)
		return nil, func() {}
	}
	_, cgroup, _ := memcg.Current() // without one, only the machine limits the memory
	machine, err := readKiB("/proc/meminfo", "MemTotal:")
	if err != nil {
		log.Warn("cannot find out how much memory there is; set GOMEMLIMIT", "error", err)
		return nil, func() {}
	}
	tuner := gcTuner{log: log}
	tuner.adjust(availableMemory(cgroup, machine))
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for retry.Sleep(ctx, gcTuneInterval) == nil {
			tuner.adjust(availableMemory(cgroup, machine))
		}
	}()
	onStandby = func(isStandby bool) {
		tuner.isStandby.Store(isStandby)
		tuner.adjust(availableMemory(cgroup, machine))
	}
	return onStandby, func() { cancel(); <-done }
}

// availableMemory returns how many bytes the process may use, and what limits them. It leaves a quarter of a machine to
// other programs, such as ZooKeeper.
func availableMemory(cgroup string, machine uint64) (bytes uint64, source string) {
	if cgroup != "" {
		if limit := memcg.EffectiveLimit(cgroup); limit < machine {
			return limit, "cgroup"
		}
	}
	return machine / 4 * 3, "machine"
}

// readKiB returns the bytes in a line of a file in /proc, such as "MemTotal: 1024 kB".
func readKiB(path, label string) (bytes uint64, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), label)
	if _, err := fmt.Sscan(rest, &bytes); err != nil {
		return 0, fmt.Errorf("read %s in %s: %w", label, path, err)
	}
	return bytes << 10, nil
}

// gcTuner applies settings, and logs what an operator should know of them.
type gcTuner struct {
	log       *slog.Logger
	isStandby atomic.Bool

	mu        sync.Mutex
	available uint64    // as last logged
	warnedAt  time.Time // about the lack of memory
}

const memoryWarningInterval = 10 * time.Minute

func (t *gcTuner) adjust(available uint64, source string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	usage := readMemoryUsage()
	s := gcSettingsFor(available, usage)
	if t.isStandby.Load() {
		s = s.forStandby(usage)
	}
	debug.SetGCPercent(s.percent)
	debug.SetMemoryLimit(int64(s.limit))
	if available != t.available {
		t.available = available
		t.log.Info("derived GOMEMLIMIT from the available memory",
			"available", wholeMiB(available), "source", source, "GOMEMLIMIT", wholeMiB(s.limit))
	}
	if s.lacking > 0 && time.Since(t.warnedAt) >= memoryWarningInterval {
		t.warnedAt = time.Now()
		t.log.Warn("the scheduler is running out of memory; give all schedulers more",
			"available", wholeMiB(available), "source", source, "needed", wholeMiB(available+s.lacking))
	}
}

func wholeMiB(bytes uint64) string { return (api.Bytes((bytes+1<<20-1)>>20) * api.MiB).String() }

func readMemoryUsage() memoryUsage {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) uint64 { return samples[i].Value.Uint64() }
	counted := value(1) - value(2)
	resident, _ := readKiB("/proc/self/status", "VmRSS:") // without it, only the margin is left for SQLite
	return memoryUsage{
		live: value(0), overhead: counted - value(3) - value(4), offHeap: resident - min(resident, counted),
	}
}
