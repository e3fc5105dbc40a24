package process

import (
	"bytes"
	"os"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Usage is the combined resource usage of a task's processes.
type Usage struct {
	CPU time.Duration
	// Memory is their peak anonymous and shared memory, in bytes. It excludes the page cache, which the kernel reclaims
	// before an OOM kill.
	Memory uint64
}

// meter measures the resource usage of processes. Short-lived ones are never sampled: the kernel reports each process's
// peak RSS when it is reaped. The combined memory of several processes comes only from samples, which become less
// frequent the longer a task runs.
//
// A process's peak RSS includes the executor's size at the fork, about 10 MB, and its mapped files. Samples provide the
// size of those files.
type meter struct {
	cpu         time.Duration
	sampledPeak uint64 // highest total of any sample
	reapedPeak  uint64 // peak of the largest process that was reaped, with mapped files
	largestPID  int    // PID of the largest process of the last sample
	mapped      uint64 // its maximum size of mapped files in any sample
	startedAt   time.Time
	next        *time.Timer
}

const (
	// minSampleInterval is also the delay before the first sample. Most processes have loaded their libraries by then.
	minSampleInterval = 200 * time.Millisecond
	// maxSampleInterval is the longest time between two samples.
	maxSampleInterval = 5 * time.Minute
	// sampleShare limits the CPU time of samples to 1/sampleShare of a core: a task may have many processes.
	sampleShare = 200
)

func newMeter() *meter {
	m := &meter{next: time.NewTimer(time.Hour)}
	m.next.Stop()
	return m
}

// start starts sampling unless it has already started.
func (m *meter) start() {
	if m.startedAt.IsZero() {
		m.startedAt = time.Now()
		m.next.Reset(minSampleInterval)
	}
}

// recordExit adds a process that was reaped, and the children that it had waited for.
func (m *meter) recordExit(r *syscall.Rusage) {
	m.cpu += time.Duration(r.Utime.Nano() + r.Stime.Nano())
	m.reapedPeak = max(m.reapedPeak, uint64(r.Maxrss)<<10)
}

// take returns the usage since the last call and resets the meter.
func (m *meter) take() Usage {
	u := Usage{CPU: m.cpu, Memory: m.sampledPeak}
	if m.reapedPeak > m.mapped {
		u.Memory = max(u.Memory, m.reapedPeak-m.mapped)
	}
	m.next.Stop()
	*m = meter{next: m.next}
	return u
}

// sample measures all descendants of the executor, schedules the next sample, and returns the descendants.
func (m *meter) sample() []procStat {
	start := threadTime()
	procs, err := walkDescendants()
	if err != nil {
		return nil // without /proc, the kernel's figures must do
	}
	var total, largest, mapped uint64
	var pid int
	for _, p := range procs {
		own, files := residentMemory(procDir(p.pid))
		total += own
		if own+files > largest {
			largest, mapped, pid = own+files, files, p.pid
		}
	}
	m.recordLargest(pid, mapped)
	// The sum counts pages that forked processes share once per process. An exact count is slower, and is needed only
	// for a new peak.
	if total > m.sampledPeak {
		if len(procs) > 1 {
			total = 0
			for _, p := range procs {
				total += proportionalMemory(procDir(p.pid))
			}
		}
		m.sampledPeak = max(m.sampledPeak, total)
	}
	took := threadTime() - start
	m.next.Reset(min(max(minSampleInterval, time.Since(m.startedAt)/8, sampleShare*took), maxSampleInterval))
	return procs
}

// recordLargest records how many bytes of files the largest process of a sample has mapped; pid is 0 if there was none.
// Pages that the kernel has reclaimed since an earlier sample, or that the process has unmapped, are still part of its
// peak.
func (m *meter) recordLargest(pid int, mapped uint64) {
	switch pid {
	case 0:
	case m.largestPID:
		m.mapped = max(m.mapped, mapped)
	default:
		m.largestPID, m.mapped = pid, mapped
	}
}

// threadTime returns the CPU time of the calling thread, to which Run is locked. On a busy machine, wall time would be
// much longer.
func threadTime() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
		panic(err) // every Linux has this clock
	}
	return time.Duration(t.Nano())
}

// residentMemory returns a process's anonymous and shared memory, and the files that it has mapped, in bytes.
func residentMemory(dir string) (own, files uint64) {
	status, err := os.ReadFile(dir + "/status")
	if err != nil {
		return 0, 0 // it has exited
	}
	return parseKBField(status, "RssAnon:") + parseKBField(status, "RssShmem:"), parseKBField(status, "RssFile:")
}

// proportionalMemory returns a process's PSS, in which shared pages count once. Without permission, or on a kernel
// before 5.4, it returns the RSS.
func proportionalMemory(dir string) uint64 {
	rollup, _ := os.ReadFile(dir + "/smaps_rollup")
	if !bytes.Contains(rollup, []byte("\nPss_Anon:")) {
		own, _ := residentMemory(dir)
		return own
	}
	return parseKBField(rollup, "Pss_Anon:") + parseKBField(rollup, "Pss_Shmem:")
}

// parseKBField returns the value of a line such as "RssAnon:   116 kB", in bytes.
func parseKBField(text []byte, name string) uint64 {
	_, rest, _ := bytes.Cut(text, []byte("\n"+name))
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	n, _ := strconv.ParseUint(string(bytes.TrimSpace(bytes.TrimSuffix(line, []byte("kB")))), 10, 64)
	return n << 10
}
