package usage

import (
	"iter"
	"unique"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

// Measurement is what an agent reported about the container of a task.
type Measurement struct {
	Task string
	// CPUSeconds is the CPU time since the container started. With Reused, that includes earlier tasks.
	CPUSeconds float64
	Reused     bool
	Memory     float64 // bytes
	at         int64
}

// lateEnd is when a task ended by its agent's clock, if that was before the leader subscribed to Mesos. The task's
// record has the time at which the leader learned of it.
type lateEnd struct{ at, subscribedAt int64 }

// ledger adds up the usage of tasks by job and minute, from one time on. It has no clock and does no I/O. Times are
// Unix ms, and amounts have the units of rollup.Sums.
type ledger struct {
	start   int64 // earlier times belong to another ledger
	through int64 // requests are accounted for up to here
	// Tasks that ended up to this time are accounted for, and may have no account any more.
	settled   int64
	requested func(*record.Task) (cpus, memory uint32)

	accounts map[string]*account // by task
	minutes  map[rollup.Key]*minute
	// Inputs that advance has not reached yet. A finished task may be there several times.
	finished     []*record.Task
	measurements []Measurement
	lateEnds     map[string]lateEnd // by task; may be repeated
}

// account is how far a task is accounted for.
type account struct {
	job               unique.Handle[string] // half the size of a string
	launched, through int64
	from              int64 // earlier times belong to another account
	// excess is how long before through it really ended. Only a lateEnd sets it.
	excess int64
	// Its usage is accounted for between these times. Both are 0 before its first measurement.
	measuredFrom, measuredTo int64
	// counter is its container's CPU time at measuredTo, and counted how much CPU time is accounted for, in µs.
	counter, counted   float64
	memory, peakMemory float32 // at measuredTo, and the highest so far

	requestedCPUs, requestedMemory uint32
	isRun, isSized                 bool
	hasPeak                        bool // its executor reports the true peak of its memory
	// No other ledger has any of its time, so totals since its launch can be used without counting anything twice.
	isWhole bool
	isEnded bool
}

// minute is a bucket that may still change.
type minute struct {
	rollup.Header
	jobs    rollup.Jobs
	changed bool
}

const (
	// settleTime is how long the account of an ended task is kept, in order to recognize repeated records.
	settleTime = 30_000
	// startupTime is how long the CPU usage of a new instance does not count as a peak: many programs take all that
	// they can get while they start.
	startupTime = 2 * rollup.Minute
	// minPeakTime is the shortest time over which CPU usage is averaged for a peak.
	minPeakTime = 1000
	// reasonMemory is the reason of a task that was killed at its memory limit.
	reasonMemory = "CONTAINER_LIMITATION_MEMORY"
)

func newLedger(start int64, requested func(*record.Task) (cpus, memory uint32)) *ledger {
	return &ledger{start: start, through: start, settled: start, requested: requested,
		accounts: map[string]*account{}, minutes: map[rollup.Key]*minute{}}
}

// continueMinute makes the ledger add to the minute at whose Through it starts.
func (l *ledger) continueMinute(b *rollup.Bucket) error {
	m := l.minute(b.Key)
	m.Header = b.Header
	return b.AddTo(m.jobs)
}

func (l *ledger) minute(k rollup.Key) *minute {
	m := l.minutes[k]
	if m == nil {
		m = &minute{Header: rollup.Header{Key: k}, jobs: rollup.Jobs{}}
		l.minutes[k] = m
	}
	return m
}

// openFrom returns the earliest time to which usage can still be added.
func (l *ledger) openFrom() int64 {
	return max(l.start, rollup.MinuteAt(l.through-rollup.OpenFor).Start())
}

// spread calls add with a job's sums in each open minute between two times, and the length of the overlap.
func (l *ledger) spread(job string, from, to int64, add func(s *rollup.Sums, ms float64)) {
	for from = max(from, l.openFrom()); from < to; {
		m := l.minute(rollup.MinuteAt(from))
		end := min(to, m.Key.End())
		add(m.jobs.Of(job), float64(end-from))
		m.changed, from = true, end
	}
}

// advance accounts for the time up to to. tasks has at least the live tasks, as of to or later.
func (l *ledger) advance(to int64, tasks iter.Seq[*record.Task]) {
	if to <= l.through {
		return
	}
	var ending, later []*record.Task
	visit := func(t *record.Task) {
		if l.addRequests(t, to) {
			ending = append(ending, t)
		}
	}
	for t := range tasks {
		visit(t)
	}
	for _, t := range l.finished {
		visit(t)
		if endOf(t) > to {
			later = append(later, t)
		}
	}
	l.finished = later
	l.addMeasurements(to)
	for id, end := range l.lateEnds {
		// A task that was launched later can only seem to have ended before, because its agent's clock is behind.
		if a := l.accounts[id]; a != nil && a.isEnded && a.launched < end.subscribedAt {
			l.refund(a, end.at)
		}
	}
	for _, t := range ending {
		l.addReport(l.accounts[t.Id], t)
	}
	for l.through < to {
		m := l.minute(rollup.MinuteAt(l.through))
		if m.Covered == 0 {
			m.First = l.through
		}
		m.Through = min(to, m.Key.End())
		m.Covered += m.Through - l.through
		m.changed, l.through = true, m.Through
	}
	l.settled = max(l.settled, to-settleTime)
	for id, a := range l.accounts {
		if a.through <= l.settled {
			delete(l.accounts, id)
		}
	}
}

// endOf returns when a task ended, or rollup.Forever. The clocks of two leaders may disagree about its launch and end.
func endOf(t *record.Task) int64 {
	if !t.State.Terminal() {
		return rollup.Forever
	}
	return max(t.EndedAt, t.LaunchedAt)
}

// addRequests accounts for what a task requested up to to. It reports, once for each task, that it has ended by then.
func (l *ledger) addRequests(t *record.Task, to int64) (ends bool) {
	a, end := l.accounts[t.Id], endOf(t)
	if a == nil {
		if t.LaunchedAt == 0 || t.LaunchedAt > to || end <= l.settled {
			return false
		}
		a = &account{job: unique.Make(t.Job), launched: t.LaunchedAt, through: max(t.LaunchedAt, l.settled),
			isRun: t.Run != "", isSized: t.Sized, isWhole: t.LaunchedAt >= l.settled}
		a.from = a.through
		a.requestedCPUs, a.requestedMemory = l.requested(t)
		l.accounts[t.Id] = a
	}
	if a.isEnded {
		return false
	}
	a.hasPeak = t.PeakMemory != 0
	l.charge(a, a.through, min(end, to), 1)
	a.through, a.isEnded = max(a.through, min(end, to)), end <= to
	return a.isEnded
}

// charge adds a task's requests between two times, or subtracts them if sign is -1.
func (l *ledger) charge(a *account, from, to int64, sign float64) {
	l.spread(a.job.Value(), from, to, func(s *rollup.Sums, ms float64) {
		ms *= sign
		s.TaskTime += ms
		s.RequestedCPU += ms * float64(a.requestedCPUs)
		s.RequestedMemory += ms * float64(a.requestedMemory)
		if !a.isSized {
			s.DefaultTime += ms
		}
		if !a.isSized && a.hasPeak {
			s.TimeWithPeak += ms
		}
	})
}

// refund takes back the requests of an ended task after its real end, but not for time with recorded usage.
func (l *ledger) refund(a *account, end int64) {
	end = max(end, a.launched+1, l.openFrom()+1) // its report needs an open minute
	if a.measuredFrom < a.measuredTo {
		end = max(end, a.measuredTo)
	} else if a.measuredTo > end { // an executor can outlive its task
		a.measuredFrom, a.measuredTo = 0, 0
	}
	l.charge(a, end, a.through-a.excess, -1)
	a.excess = max(a.excess, a.through-end)
}

// addUsage spreads CPU time evenly between two times, at a constant amount of memory.
func (l *ledger) addUsage(a *account, from, to int64, cpu, memory float64) {
	l.spread(a.job.Value(), from, to, func(s *rollup.Sums, ms float64) {
		s.MeasuredTime += ms
		s.UsedCPU += cpu * ms / float64(to-from)
		s.UsedMemory += ms * memory
	})
}

// addPeak records the peak usage of a task in the minute that ends at or after a time, and returns that minute's sums.
// It returns nil for a task whose size is not the job's.
func (l *ledger) addPeak(a *account, at int64, cpus, memory float64) (sums *rollup.Sums) {
	if a.isSized {
		return nil
	}
	l.spread(a.job.Value(), at-1, at, func(s *rollup.Sums, _ float64) {
		s.Add(&rollup.Sums{PeakCPUs: cpus, PeakMemory: memory})
		sums = s
	})
	return sums
}

// addMeasurements accounts for the measurements up to to.
func (l *ledger) addMeasurements(to int64) {
	var later []Measurement
	for _, m := range l.measurements {
		switch a := l.accounts[m.Task]; {
		case m.at > to:
			later = append(later, m)
		case a != nil && m.at > max(a.launched, a.measuredTo, l.start) && m.at <= a.through:
			l.addMeasurement(a, m)
		}
	}
	l.measurements = later
}

// addMeasurement accounts for the time since the task's previous measurement, or since its launch.
func (l *ledger) addMeasurement(a *account, m Measurement) {
	counter, memory := m.CPUSeconds*1e6, m.Memory/(1<<20)
	if a.measuredTo == 0 {
		a.measuredFrom = a.launched
		if m.Reused || !a.isWhole { // it is only the starting point for the next
			a.measuredFrom, a.counter = m.at, counter
		}
		a.measuredTo = a.measuredFrom
	}
	cpu, elapsed := max(counter-a.counter, 0), m.at-a.measuredTo
	var peakCPUs float64
	if elapsed <= rollup.OpenFor { // an average over a longer time says little about these minutes
		l.addUsage(a, a.measuredTo, m.at, cpu, memory)
		if a.measuredTo >= a.launched+startupTime {
			peakCPUs = cpu / float64(max(elapsed, minPeakTime))
		}
	}
	if !a.isRun { // a run is judged at its end, so that it does not matter whether it happened to be measured
		l.addPeak(a, m.at, peakCPUs, memory)
	}
	a.measuredTo, a.counter, a.counted = m.at, counter, a.counted+cpu
	a.memory, a.peakMemory = float32(memory), max(a.peakMemory, float32(memory))
}

// addReport accounts for what the executor reported at a task's end. The CPU time that measurements have missed goes
// to the time before the first and after the last of them, which is all the time of a short run.
func (l *ledger) addReport(a *account, t *record.Task) {
	cpu, peak, end := float64(t.UsedCpu)*1000, float64(t.UsedMemory)/1024, a.through-a.excess
	if t.Reason == reasonMemory {
		l.addPeak(a, end, 0, float64(a.requestedMemory))
	}
	l.addPeak(a, end, 0, max(float64(a.peakMemory), float64(t.PeakMemory)/1024))
	if t.UsedMemory == 0 { // there is no report
		return
	}
	var peakCPUs float64
	if a.isRun {
		began := max(t.RunningAt, a.launched)
		if began > end { // the leader learned of its start late, too
			began = a.launched
		}
		peakCPUs = cpu / float64(max(end-began, minPeakTime))
	}
	sums := l.addPeak(a, end, peakCPUs, peak)
	if sums != nil && a.isRun && t.State == record.TaskState_TASK_STATE_FINISHED {
		sums.Runs++
		if a.hasPeak {
			sums.RunsWithPeak++
		}
	}
	memory := float64(a.memory)
	if a.measuredTo == 0 {
		a.measuredFrom, a.measuredTo, memory = a.launched, a.launched, peak
	}
	head, tail := a.measuredFrom-a.launched, end-a.measuredTo
	// Another ledger has an unknown part of the total, so the average stands in. That says little about an instance.
	canEstimate := a.isWhole || a.isRun || a.excess > 0
	headFrom, tailFrom := max(a.launched, a.from), max(a.measuredTo, a.from)
	if !canEstimate || head+tail == 0 || max(a.measuredFrom-headFrom, end-tailFrom) > rollup.OpenFor {
		return
	}
	rate := max(cpu-a.counted, 0) / float64(head+tail)
	l.addUsage(a, headFrom, a.measuredFrom, rate*float64(a.measuredFrom-headFrom), memory)
	l.addUsage(a, tailFrom, end, rate*float64(end-tailFrom), memory)
	a.measuredFrom, a.measuredTo = a.launched, end
}

// takeChanges returns the minutes that have changed since the last call, and forgets those that no longer can.
func (l *ledger) takeChanges(now int64) (changed []*rollup.Bucket) {
	for k, m := range l.minutes {
		if m.changed {
			for _, s := range m.jobs {
				s.Observed = s.MeasuredTime * min(1, float64(m.Covered)/max(s.TaskTime, 1))
			}
			m.Version, m.changed = max(now, m.Version+1), false
			changed = append(changed, rollup.NewBucket(m.Header, m.jobs))
		}
		if k.End() <= l.openFrom() {
			delete(l.minutes, k)
		}
	}
	return changed
}
