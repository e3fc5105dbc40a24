package memcg

import "os"

// Reading is a cgroup's memory usage at one time, in bytes. It includes descendants.
type Reading struct {
	// Usage is all that is charged to the cgroup. Mark is the kernel's high-water mark of it, or 0 with cgroups v2
	// before Linux 5.19.
	Usage, Mark, Limit uint64
	// Reclaimable is the part of Usage that the kernel frees before an OOM kill: the page cache, and its own caches.
	Reclaimable uint64
	// Shared is as for Group.Shared.
	Shared uint64
	// Faulted is the most memory that page faults can have allocated since the cgroup was created.
	Faulted uint64
}

// Needed returns the part of the usage that causes an OOM kill if it exceeds the limit.
func (r Reading) Needed() uint64 { return subtract(r.Usage, r.Reclaimable) }

func subtract(a, b uint64) uint64 { return a - min(a, b) }

const (
	hugePageSize = 2 << 20
	// limitSlack is how far below the limit the mark can be after the kernel has reclaimed memory for an allocation.
	limitSlack = 2 * hugePageSize
)

// peakBetween returns the highest Needed between two readings. The kernel has a high-water mark only for all memory, so
// the reclaimable part is subtracted from it.
func peakBetween(before, after Reading) uint64 {
	isMarkRecent := after.Mark > before.Mark || after.Mark != 0 && !before.hidesPeaks()
	mark := after.Mark
	if mark == 0 {
		mark = after.Limit
	}
	reclaimable := after.Reclaimable
	if mark+limitSlack < after.Limit { // nothing was evicted, so a smaller cache is due to deleted files
		reclaimable = max(reclaimable, before.Reclaimable)
	}
	peak := subtract(mark, reclaimable)
	if !isMarkRecent {
		peak = min(peak, before.Needed()+subtract(after.Faulted, before.Faulted))
	}
	return max(peak, after.Needed())
}

// hidesPeaks reports whether the usage can rise without raising the mark.
func (r Reading) hidesPeaks() bool { return r.Mark == 0 || r.Mark > r.Usage+limitSlack }

// PeakMeter finds the peak of a cgroup's needed memory, also between its readings. Calls must not be concurrent.
type PeakMeter struct {
	group *Group
	// mark stays open, because a reset in cgroups v2 applies only to the descriptor. It is nil if the kernel has none.
	mark *os.File
	last Reading
	peak uint64
}

// NewPeakMeter returns a meter that ignores the cgroup's earlier peaks.
func (g *Group) NewPeakMeter() (*PeakMeter, error) {
	mark, err := g.dir.OpenFile(g.files.peak, os.O_RDWR, 0)
	if err != nil {
		mark, _ = g.dir.Open(g.files.peak)
	}
	m := &PeakMeter{group: g, mark: mark}
	if _, err := m.read(); err != nil {
		m.Close()
		return nil, err
	}
	m.peak = m.last.Needed()
	return m, nil
}

// Close releases the meter's descriptor.
func (m *PeakMeter) Close() {
	if m.mark != nil {
		m.mark.Close()
	}
}

// Update takes a reading, and returns the peak so far in bytes.
func (m *PeakMeter) Update() (peak uint64, err error) {
	before := m.last
	after, err := m.read()
	if err != nil {
		return 0, err
	}
	m.peak = max(m.peak, peakBetween(before, after))
	return m.peak, nil
}

// Last returns the last reading.
func (m *PeakMeter) Last() Reading { return m.last }

// NeedsFrequentUpdates reports whether the mark cannot show a new peak, because it is old and cannot be reset. The peak
// is then bounded by the page faults between two updates, and is more precise if there are few.
func (m *PeakMeter) NeedsFrequentUpdates() bool {
	return m.last.Mark == 0 || subtract(m.last.Mark, m.last.Reclaimable) > m.peak+limitSlack
}

// read takes a reading, and then resets the mark. That fails in a read-only cgroup, and with v2 before Linux 6.12.
func (m *PeakMeter) read() (r Reading, err error) {
	var mark uint64
	isReset := false
	if m.mark != nil {
		var text [24]byte
		n, _ := m.mark.ReadAt(text[:], 0) // ends with io.EOF
		if mark, err = parseUint(text[:n]); err != nil {
			return r, err
		}
		_, resetErr := m.mark.WriteAt([]byte("0"), 0)
		isReset = resetErr == nil
	}
	if r, err = m.group.read(); err != nil {
		return r, err
	}
	r.Mark = mark
	m.last = r
	if isReset {
		m.last.Mark = r.Usage
	}
	return r, nil
}

// read returns a Reading without the mark.
func (g *Group) read() (r Reading, err error) {
	r.Limit, err = g.Limit()
	if err != nil {
		return r, err
	}
	// The cache can grow or shrink while it is read, and must not count as needed either way.
	usageBefore, err := g.readUint(g.files.usage)
	if err != nil {
		return r, err
	}
	stat, err := g.Stat()
	if err != nil {
		return r, err
	}
	usageAfter, err := g.readUint(g.files.usage)
	if err != nil {
		return r, err
	}
	r.Usage = min(usageBefore, usageAfter)
	value := func(name string) uint64 {
		n, _ := field(stat, g.files.statPrefix+name)
		return n
	}
	kernelCaches := value("slab_reclaimable")
	if g.files == v1 { // it does not tell them from other kernel memory, which is small
		kernelCaches, _ = g.readUint("memory.kmem.usage_in_bytes")
	}
	r.Reclaimable = value("active_file") + value("inactive_file") + kernelCaches
	r.Shared = value("shmem")
	r.Faulted = value("pgfault")*uint64(os.Getpagesize()) + value("thp_fault_alloc")*hugePageSize
	return r, nil
}
