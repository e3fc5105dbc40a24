package usage

import "time"

const (
	// Points is the number of points per hour, and Width the time that each covers.
	Points = 30
	Width  = 2 * time.Minute
)

// Sample is the resource usage of a task.
type Sample struct {
	CPUs   float32
	Memory float32 // bytes; 0 without a measurement
	Disk   float32 // bytes; negative if the agent does not measure it
}

// Hour is the usage of the last hour in points of Width, oldest first. Each point has the maximum of its
// period.
type Hour [Points]Sample

// max returns the maximum of each resource.
func (u Sample) max(v Sample) Sample {
	return Sample{max(u.CPUs, v.CPUs), max(u.Memory, v.Memory), max(u.Disk, v.Disk)}
}

// Plus returns the sum of two usages. Missing measurements count as zero.
func (u Sample) Plus(v Sample) Sample {
	switch {
	case u.Memory == 0:
		return v
	case v.Memory == 0:
		return u
	}
	sum := Sample{u.CPUs + v.CPUs, u.Memory + v.Memory, max(u.Disk, 0) + max(v.Disk, 0)}
	if u.Disk < 0 && v.Disk < 0 {
		sum.Disk = -1
	}
	return sum
}

// Peak returns the maximum of each resource.
func (h *Hour) Peak() Sample {
	peak := Sample{Disk: -1}
	for _, u := range h {
		if u.Memory > 0 {
			peak = peak.max(u)
		}
	}
	return peak
}

// Add adds the usage of another task.
func (h *Hour) Add(other *Hour) {
	for i := range h {
		h[i] = h[i].Plus(other[i])
	}
}

// series has the measurements of a task.
type series struct {
	latest       Sample
	cpus, memory peaks
	disk         *peaks // nil unless the agent measures it, which takes an isolator
	at           int64  // time of latest, Unix ms; 0 before the first
	last         int64  // number of the newest period
	reportedPeak uint32 // the last record.Task.PeakMemory that was seen

	// The agent's CPU time counter and clock at the last measurement.
	seconds, clock float64
}

func periodOf(at time.Time) int64 { return at.UnixNano() / int64(Width) }

func (s *series) add(at time.Time, u Sample) {
	n := periodOf(at)
	for i := max(s.last+1, n-Points+1); i <= n; i++ {
		s.cpus.forget(i)
		s.memory.forget(i)
		s.disk.forget(i)
	}
	s.last = max(s.last, n)
	s.cpus.raiseTo(n, u.CPUs)
	s.memory.raiseTo(n, u.Memory)
	if u.Disk >= 0 {
		if s.disk == nil {
			s.disk = new(peaks)
		}
		s.disk.raiseTo(n, u.Disk)
	}
	s.latest, s.at = u, at.UnixMilli()
}

// hour returns the hour that ends at the given time.
func (s *series) hour(at time.Time) (h Hour) {
	n := periodOf(at)
	for i := range h {
		number := n - Points + 1 + int64(i)
		isKept := number > s.last-Points && number <= s.last
		if isKept && s.memory.of(number) != unknown {
			h[i] = Sample{s.cpus.of(number).value(), s.memory.of(number).value(), s.disk.of(number).value()}
		}
	}
	return h
}
