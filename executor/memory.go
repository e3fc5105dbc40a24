package executor

import (
	"fmt"
	"log"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// idleGCPercent trades frequent garbage collection for a small heap, since executors mostly idle beside their tasks,
	// and an agent may have hundreds of them. busyGCPercent applies while one run follows another.
	idleGCPercent, busyGCPercent = 25, 100
	// idleReleaseDelay is how long after a burst of work the executor releases memory. By then its status updates are
	// usually acknowledged, and a short run is over.
	idleReleaseDelay = time.Second
	// releaseInterval covers rarer work, such as `perigee exec`, rotating secrets and resubscribing. It is just below
	// the two minutes after which Go forces a garbage collection, and so replaces that one.
	releaseInterval = 110 * time.Second
)

// newReleaseTimer returns a stopped timer. Once it is reset, it calls release then, and every releaseInterval.
func newReleaseTimer(release func()) *time.Timer {
	var timer *time.Timer
	timer = time.AfterFunc(releaseInterval, func() {
		timer.Reset(releaseInterval)
		release()
	})
	timer.Stop()
	return timer
}

// releaseIdleMemory schedules releaseMemory.
func (s *shared) releaseIdleMemory() { s.idleTimer.Reset(idleReleaseDelay) }

// maxGarbage is how many bytes may be allocated between two releases while health checks run. Go itself collects only
// after a megabyte, however low the GC percentage, and keeps those pages.
const maxGarbage = 384 << 10

// allocatedAtRelease is totalAllocated at the last release, or 0 before the first.
var allocatedAtRelease atomic.Uint64

func totalAllocated() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.TotalAlloc
}

// releaseGarbage releases memory if more than maxGarbage was allocated since the last release.
func releaseGarbage() {
	if last := allocatedAtRelease.Load(); last != 0 && totalAllocated()-last > maxGarbage {
		releaseMemory()
	}
}

// releaseMemory releases memory that was needed only to start, fetch and report: free pages of the heap, and pages of
// the program's file. Pages still in use are reloaded from the page cache.
func releaseMemory() {
	debug.SetGCPercent(idleGCPercent)
	debug.FreeOSMemory()
	allocatedAtRelease.Store(totalAllocated())
	if err := dropProgramPages(); err != nil {
		log.Printf("release memory: %v", err) // harmless: the process only stays larger
	}
}

// dropProgramPages releases the read-only pages of this program's file.
func dropProgramPages() error {
	mappings, err := programMappings() // all of them first, since parsing would load its own code again
	if err != nil {
		return err
	}
	for _, m := range mappings {
		if _, _, errno := unix.Syscall(unix.SYS_MADVISE, m.from, m.to-m.from, unix.MADV_DONTNEED); errno != 0 {
			return fmt.Errorf("madvise: %w", errno)
		}
	}
	return nil
}

type mapping struct{ from, to uintptr }

// programMappings returns the read-only mappings of this program's file.
func programMappings() (mappings []mapping, err error) {
	exe, err := os.Readlink("/proc/self/exe")
	if err != nil {
		return nil, err
	}
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return nil, err
	}
	for line := range strings.SplitSeq(string(maps), "\n") {
		var m mapping
		var mode string
		_, err := fmt.Sscanf(line, "%x-%x %s", &m.from, &m.to, &mode)
		if err == nil && mode[1] == '-' && strings.HasSuffix(line, exe) {
			mappings = append(mappings, m)
		}
	}
	return mappings, nil
}
