// Package rollup stores the usage of jobs over time in buckets of a minute, ten minutes, an hour and a day.
//
// It owns their format, rollups, retention, replication and queries. Package usage decides what a minute contains,
// and its DESIGN.md explains both. All times are Unix ms.
package rollup

import (
	"encoding/binary"
	"errors"
	"hash/fnv"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// The widths of buckets.
const (
	Minute     int64 = 60_000
	TenMinutes       = 10 * Minute
	Hour             = 60 * Minute
	Day              = 24 * Hour
)

// levels lists the widths, finest first, and how many buckets of each are kept. Retention counts buckets and not their
// age, so that a wrong clock deletes nothing. minKeep applies if the size limit is exceeded. It is enough for every
// bucket to be rolled up before it is deleted.
var levels = [...]struct {
	width         int64
	keep, minKeep int
}{{Minute, 180, 30}, {TenMinutes, 288, 18}, {Hour, 840, 50}, {Day, 400, 2}}

// Key identifies a bucket: its start in minutes, followed by two bits for its level.
type Key int64

func keyAt(level int, at int64) Key {
	return Key(floor(at, levels[level].width)/Minute<<2) | Key(level)
}

// MinuteAt returns the key of the minute that contains a time.
func MinuteAt(at int64) Key { return keyAt(0, at) }

func floor(at, width int64) int64 { return at - at%width }

func (k Key) level() int   { return int(k & 3) }
func (k Key) width() int64 { return levels[k.level()].width }

// Start returns the first time in the bucket.
func (k Key) Start() int64 { return int64(k>>2) * Minute }

// End returns the first time after the bucket.
func (k Key) End() int64 { return k.Start() + k.width() }

// Header describes one version of a bucket.
type Header struct {
	Key Key
	// Covered is how much of the bucket's time is accounted for. All of that is between First and Through.
	Covered, First, Through int64
	// Version is the time at which a minute was written. A rollup has the sum of its minutes' versions, which
	// therefore grows if any of them is replaced.
	Version int64
	// Bytes is the size of the shards.
	Bytes int64
}

// Supersedes reports whether h is a better version of a bucket than other, which is zero if there is none.
func (h Header) Supersedes(other Header) bool {
	return h.Covered > other.Covered || h.Covered == other.Covered && h.Version > other.Version
}

// add adds the time of a bucket that does not overlap the ones that were added before.
func (h *Header) add(other Header) {
	if h.Covered == 0 || other.First < h.First {
		h.First = other.First
	}
	h.Through = max(h.Through, other.Through)
	h.Covered += other.Covered
	h.Version += other.Version
}

// Sums is the usage of a job in a period. Times are in ms, CPUs in thousandths, and memory in MiB.
type Sums struct {
	// TaskTime is the time that tasks spent on agents, and MeasuredTime the part of it whose usage is known.
	TaskTime, MeasuredTime float64
	// These are amounts multiplied by time. The used ones cover only MeasuredTime.
	RequestedCPU, RequestedMemory, UsedCPU, UsedMemory float64
	// Observed is the wall time during which tasks were measured, however many there were.
	Observed float64
	// CountedTime is the wall time during which a service wanted instances, and they were counted. ReadyTime and
	// WantedTime are their numbers multiplied by it.
	CountedTime, ReadyTime, WantedTime float64

	// The others leave out runs that have resources of their own, which say nothing about the job's.

	// DefaultTime is the part of TaskTime with the job's resources.
	DefaultTime float64
	// Runs counts the tasks of runs that succeeded and reported their usage.
	Runs float64
	// PeakCPUs and PeakMemory are the highest usage of any one task.
	PeakCPUs, PeakMemory float64
	// TimeWithPeak and RunsWithPeak are the parts of DefaultTime and Runs whose executors report the true peak of
	// memory. For other tasks, PeakMemory may be too low.
	TimeWithPeak, RunsWithPeak float64
}

// Add adds the usage of another job or period.
func (s *Sums) Add(other *Sums) {
	peakCPUs, peakMemory := max(s.PeakCPUs, other.PeakCPUs), max(s.PeakMemory, other.PeakMemory)
	others := other.fields()
	for i, f := range s.fields() {
		*f += *others[i]
	}
	s.PeakCPUs, s.PeakMemory = peakCPUs, peakMemory
}

// fields returns the fields in their stored order. New ones go at the end.
func (s *Sums) fields() [16]*float64 {
	return [...]*float64{&s.TaskTime, &s.MeasuredTime, &s.RequestedCPU, &s.RequestedMemory, &s.UsedCPU, &s.UsedMemory,
		&s.Observed, &s.DefaultTime, &s.Runs, &s.PeakCPUs, &s.PeakMemory, &s.TimeWithPeak, &s.RunsWithPeak,
		&s.CountedTime, &s.ReadyTime, &s.WantedTime}
}

// Jobs has the usage of jobs, by name.
type Jobs map[string]*Sums

// Of returns the sums of a job, which it adds if necessary.
func (j Jobs) Of(job string) *Sums {
	s := j[job]
	if s == nil {
		s = new(Sums)
		j[job] = s
	}
	return s
}

// Shards is the number of parts of a bucket. Each job is in one of them, so a chart reads only that one.
const Shards = 64

func shardOf(job string) int {
	h := fnv.New32a()
	h.Write([]byte(job))
	return int(h.Sum32() >> 8 % Shards)
}

// Bucket is the usage of all jobs in one period.
type Bucket struct {
	Header
	// Each shard is a sequence of jobs: the name, then the fields of Sums as rounded varints. Both are preceded by
	// their length in bytes, so readers can skip jobs, and fields that they do not know.
	Shards [Shards][]byte
}

// NewBucket encodes the usage of jobs.
func NewBucket(h Header, jobs Jobs) *Bucket {
	b := &Bucket{Header: h}
	var values []byte
	for job, s := range jobs {
		values = values[:0]
		for _, f := range s.fields() {
			values = binary.AppendUvarint(values, uint64(math.Round(min(max(*f, 0), math.MaxInt64))))
		}
		shard := &b.Shards[shardOf(job)]
		*shard = append(binary.AppendUvarint(*shard, uint64(len(job))), job...)
		*shard = append(binary.AppendUvarint(*shard, uint64(len(values))), values...)
	}
	b.Bytes = 0
	for _, shard := range b.Shards {
		b.Bytes += int64(len(shard))
	}
	return b
}

var errCorrupt = errors.New("a bucket of usage is corrupt")

// each calls yield with the usage of one job, or of all if only is "". The arguments are valid only during the call.
func (b *Bucket) each(only string, yield func(job []byte, s *Sums)) error {
	var s Sums
	for _, rest := range b.Shards {
		for len(rest) > 0 {
			job, jobSize := protowire.ConsumeBytes(rest)
			if jobSize < 0 {
				return errCorrupt
			}
			values, valuesSize := protowire.ConsumeBytes(rest[jobSize:])
			if valuesSize < 0 {
				return errCorrupt
			}
			rest = rest[jobSize+valuesSize:]
			if only != "" && string(job) != only {
				continue
			}
			for _, f := range s.fields() {
				value, n := binary.Uvarint(values) // 0 for a field that an earlier version did not write
				if n < 0 {
					return errCorrupt
				}
				*f, values = float64(value), values[n:]
			}
			yield(job, &s)
		}
	}
	return nil
}

// AddTo adds the bucket's usage to jobs.
func (b *Bucket) AddTo(jobs Jobs) error {
	return b.each("", func(job []byte, s *Sums) {
		sums := jobs[string(job)] // does not allocate the name
		if sums == nil {
			sums = jobs.Of(string(job))
		}
		sums.Add(s)
	})
}
