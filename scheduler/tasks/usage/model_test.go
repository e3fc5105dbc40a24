package usage

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

var modelSeeds = flag.Int("usage.seeds", 6, "how many seeds TestModel runs")

const (
	second = 1000
	// modelStart is shortly before midnight, so that buckets of every width are rolled up.
	modelStart = 20_000*rollup.Day - 47*rollup.Minute - 1234
)

// modelTask is what really happens to a task.
type modelTask struct {
	id, job         string
	launched, ended int64
	cpus, memory    uint32
	isRun           bool
	// It uses rates[0] thousandths of a CPU for its first 20 s, and then rates[1].
	rates [2]int64
	// earlier is the CPU time of the tasks that its executor ran before, in µs.
	earlier int64
	// leaves is when its record leaves the live state.
	leaves int64
}

const (
	modelMaxRate = 2000
	modelMemory  = 48 // MiB, that each task uses
)

// cpuAt returns its CPU time in µs.
func (m *modelTask) cpuAt(at int64) int64 {
	age := min(at, m.ended) - m.launched
	return min(age, 20*second)*m.rates[0] + max(age-20*second, 0)*m.rates[1]
}

func (m *modelTask) recordAt(now int64) *record.Task {
	t := &record.Task{Id: m.id, Job: m.job, LaunchedAt: m.launched, Cpus: m.cpus, Memory: m.memory,
		State: record.TaskState_TASK_STATE_RUNNING}
	if m.isRun {
		t.Run = "run of " + m.id
	}
	if m.ended <= now {
		t.State, t.EndedAt = record.TaskState_TASK_STATE_FINISHED, m.ended
		t.UsedCpu, t.UsedMemory = uint64(m.cpuAt(now)/1000), modelMemory*1024
	}
	return t
}

// flakyStore fails writes while it is down, either before or after it has made them.
type flakyStore struct {
	rollup.Memory
	w         *modelWorld
	downUntil int64
}

func (s *flakyStore) PutUsage(ctx context.Context, b *rollup.Bucket) error {
	isDown := s.w.now < s.downUntil
	if !isDown || s.w.rng.IntN(2) == 0 {
		_ = s.Memory.PutUsage(ctx, b)
	}
	if isDown {
		return errors.New("connection reset")
	}
	return nil
}

// modelWorld is a cluster with three schedulers. It calls the recorders' steps in place of their goroutines.
type modelWorld struct {
	*testing.T
	rng       *rand.Rand
	now       int64
	isShared  bool
	tasks     []*modelTask
	recent    []*modelTask // those in the live state
	stores    [3]*flakyStore
	recorders [3]*Recorder // nil while the scheduler is down
	leader    int          // -1 while there is none
	// starts has the times at which a ledger took over from another.
	starts map[int64]bool
}

func newModelWorld(t *testing.T, seed int, isShared bool) *modelWorld {
	w := &modelWorld{T: t, rng: rand.New(rand.NewPCG(uint64(seed), 60)), now: modelStart, isShared: isShared}
	w.starts = map[int64]bool{}
	for i := range w.stores {
		w.stores[i] = &flakyStore{w: w}
		if isShared {
			w.stores[i] = w.stores[0]
		}
		w.start(i)
	}
	require.NoError(t, w.recorders[0].account(t.Context()))
	return w
}

func (w *modelWorld) start(i int) {
	w.recorders[i] = NewRecorder(RecorderOptions{
		Archive: &rollup.Archive{Store: w.stores[i], Now: func() int64 { return w.now }},
		Shared:  w.isShared, IsLeader: func() bool { return w.leader == i }, Log: slog.New(slog.DiscardHandler),
		Peers: func() (peers []rollup.Source) {
			for other, r := range w.recorders {
				if other != i && r != nil {
					peers = append(peers, w.stores[other])
				}
			}
			return peers
		},
		Tasks: func() iter.Seq[*record.Task] {
			var all []*record.Task
			for _, t := range w.recent {
				all = append(all, t.recordAt(w.now))
			}
			return slices.Values(all)
		},
		PastTasks: func(_ context.Context, since int64, yield func(*record.Task)) error {
			for _, t := range w.tasks {
				if t.ended <= w.now && t.ended >= since-rollup.Minute {
					yield(t.recordAt(w.now))
				}
			}
			return nil
		},
		Requested: func(t *record.Task) (uint32, uint32) { return t.Cpus, t.Memory },
	})
}

func (w *modelWorld) launch() {
	r := w.rng
	t := &modelTask{id: fmt.Sprint("task-", len(w.tasks)), job: fmt.Sprint("etl/prod/job-", r.IntN(4)), isRun: true,
		launched: w.now - r.Int64N(second), cpus: 100 + r.Uint32N(4000), memory: 64 + r.Uint32N(4000),
		rates: [2]int64{1000 * r.Int64N(3), 1000 * r.Int64N(3)}}
	t.ended = w.now + 1 + r.Int64N([]int64{10, 3 * second, 40 * second, 5 * rollup.Minute}[r.IntN(4)])
	switch r.IntN(20) {
	case 0:
		t.job, t.isRun, t.ended = "web/prod/shop", false, w.now+1+r.Int64N(30*rollup.Minute)
	case 1, 2, 3, 4:
		t.earlier = 1 + r.Int64N(1e9)
	}
	t.leaves = t.ended + r.Int64N(2)*r.Int64N(3*rollup.Minute)
	w.tasks, w.recent = append(w.tasks, t), append(w.recent, t)
}

// step advances the clock by a second.
func (w *modelWorld) step(launches bool) {
	w.now += second
	if launches && w.leader >= 0 && w.rng.IntN(4) == 0 {
		w.launch()
	}
	var finished []record.Message
	for _, t := range w.recent {
		if t.ended <= w.now && t.ended > w.now-second {
			finished = append(finished, t.recordAt(w.now))
		} else if t.ended > w.now && w.leader >= 0 && (w.now/second+int64(t.cpus))%30 == 0 {
			w.recorders[w.leader].AddMeasurement(Measurement{Task: t.id, Reused: t.earlier > 0,
				CPUSeconds: float64(t.earlier+t.cpuAt(w.now)) / 1e6, Memory: modelMemory << 20})
		}
	}
	if w.rng.IntN(20) == 0 { // the journal is reloaded, or records change after their end
		for _, t := range w.tasks[max(len(w.tasks)-40, 0):] {
			if t.ended <= w.now {
				finished = append(finished, t.recordAt(w.now))
			}
		}
	}
	w.recent = slices.DeleteFunc(w.recent, func(t *modelTask) bool { return t.leaves <= w.now })
	for _, r := range w.recorders {
		if r == nil {
			continue
		}
		r.AddFinished(finished)
		if w.rng.IntN(10) == 0 {
			_ = r.account(w.Context()) // fails while the store is down
		}
		if r.ledger != nil {
			w.starts[r.ledger.start] = true
		}
		if w.rng.IntN(15) == 0 {
			r.pull(w.Context(), archiveTimeout)
		}
		if w.rng.IntN(100) == 0 {
			_ = r.Archive.Compact(w.Context())
		}
	}
}

func (w *modelWorld) run(seconds int, launches bool) {
	for range seconds {
		w.step(launches)
	}
}

// fault injects a fault, and repairs it after a while.
func (w *modelWorld) fault() {
	victim := w.leader
	switch w.rng.IntN(4) {
	case 0:
		w.stores[w.rng.IntN(3)].downUntil = w.now + w.rng.Int64N(rollup.Minute)
		return
	case 1: // a hand-over, possibly to itself
		w.leader = -1
		w.run(w.rng.IntN(5), false)
		w.leader = w.rng.IntN(3)
		return
	case 2:
		victim = w.rng.IntN(3)
	}
	w.recorders[victim] = nil
	if victim == w.leader {
		w.leader = -1
		w.run(w.rng.IntN(40), false)
		w.leader = (victim + 1 + w.rng.IntN(2)) % 3
	}
	w.run(w.rng.IntN(90), true)
	w.start(victim)
}

// settle waits until all tasks have ended, and all schedulers have everything.
func (w *modelWorld) settle() {
	w.run(32*60, false)
	require.NoError(w, w.recorders[w.leader].account(w.Context()))
	for _, r := range w.recorders {
		r.pull(w.Context(), archiveTimeout)
		require.NoError(w, r.Archive.Compact(w.Context()))
	}
}

// oracle adds up what really happened between two times, without buckets or increments.
func (w *modelWorld) oracle(from, to int64) rollup.Jobs {
	jobs := rollup.Jobs{}
	for _, t := range w.tasks {
		begin, end := max(from, t.launched), min(to, t.ended)
		if begin >= end {
			continue
		}
		s, ms := jobs.Of(t.job), float64(end-begin)
		s.TaskTime += ms
		s.RequestedCPU += ms * float64(t.cpus)
		s.RequestedMemory += ms * float64(t.memory)
		s.UsedCPU += float64(t.cpuAt(end) - t.cpuAt(begin))
		if t.isRun && t.ended <= to {
			s.Runs++
		}
	}
	return jobs
}

// averagingError returns how far the CPU time of a job may be off, because a run that spans a failover counts with its
// average. That is exact for runs with a constant rate.
func (w *modelWorld) averagingError(job string) (cpu float64) {
	for _, t := range w.tasks {
		for start := range w.starts {
			if t.job == job && t.isRun && t.launched < start && start < t.ended {
				cpu += float64(20 * second * max(t.rates[0]-t.rates[1], t.rates[1]-t.rates[0]))
				break
			}
		}
	}
	return cpu
}

// requireRequests requires that every scheduler has the exact requests in a period, and returns the sums of one.
func (w *modelWorld) requireRequests(from, to int64) (got, want rollup.Jobs) {
	for i, r := range w.recorders {
		var p rollup.Period
		var err error
		got, p, err = r.Archive.Totals(w.Context(), from, to)
		require.NoError(w, err)
		require.Zero(w, p.Missing, "scheduler %d", i)
		want = w.oracle(p.From, p.To)
		require.Len(w, got, len(want))
		for job, s := range want {
			g := got[job]
			require.Equal(w, []float64{s.TaskTime, s.RequestedCPU, s.RequestedMemory, s.Runs},
				[]float64{g.TaskTime, g.RequestedCPU, g.RequestedMemory, g.Runs}, "scheduler %d, %s, %+v", i, job, p)
		}
	}
	return got, want
}

// Whatever fails, requests are exact, no CPU time is counted twice, and CPU time is missing only for time that is
// shown as not measured. Without faults, all time is measured.
func TestModel(t *testing.T) {
	t.Parallel()
	for seed := range *modelSeeds {
		isShared, hasFaults := seed%2 == 0, seed%6 > 1
		t.Run(fmt.Sprintf("seed %d, shared %v, faults %v", seed, isShared, hasFaults), func(t *testing.T) {
			t.Parallel()
			w := newModelWorld(t, seed, isShared)
			for w.now < modelStart+80*rollup.Minute {
				w.run(30+w.rng.IntN(300), true)
				if hasFaults {
					w.fault()
				}
			}
			w.settle()
			for range 5 {
				from := modelStart + w.rng.Int64N(rollup.Hour)
				w.requireRequests(from, from+rollup.Minute+w.rng.Int64N(40*rollup.Minute))
			}
			got, want := w.requireRequests(0, rollup.Forever)
			const rounding = 200 // half a unit in each bucket
			for job, s := range want {
				g := got[job]
				unmeasured := g.TaskTime - g.MeasuredTime
				require.GreaterOrEqual(t, unmeasured, 0.0, job)
				require.Less(t, unmeasured, g.TaskTime/2, job)
				require.True(t, hasFaults || unmeasured == 0, "%s has %v ms without measurements", job, unmeasured)
				tolerance := rounding + w.averagingError(job)
				require.LessOrEqual(t, g.UsedCPU, s.UsedCPU+tolerance, job)
				require.GreaterOrEqual(t, g.UsedCPU, s.UsedCPU-unmeasured*modelMaxRate-tolerance, job)
				require.Equal(t, g.MeasuredTime*modelMemory, g.UsedMemory, job)
				require.EqualValues(t, modelMemory, g.PeakMemory, job)
			}
		})
	}
}

// After an outage that is longer than a new leader makes up for, the time is reported as missing.
func TestRecorder_LongOutageIsAGap(t *testing.T) {
	t.Parallel()
	w := newModelWorld(t, 1, false)
	w.run(600, true)
	require.NoError(t, w.recorders[0].account(t.Context()))
	w.leader = -1
	w.run(3600, false)
	w.leader = 1
	require.NoError(t, w.recorders[1].account(t.Context()))
	w.run(600, true)
	w.settle()
	s, err := w.recorders[2].Archive.Series(t.Context(), "etl/prod/job-0", modelStart, rollup.Forever)
	require.NoError(t, err)
	require.Equal(t, rollup.Hour, s.Missing)
	for _, p := range s.Points {
		require.False(t, p.Start > modelStart+10*rollup.Minute && p.Start < modelStart+69*rollup.Minute)
	}
}

// A task that a new leader finds running has used CPU time that its predecessor has counted.
func TestLedger_FirstMeasurementOfAnEarlierTask(t *testing.T) {
	t.Parallel()
	const start = 20_000 * rollup.Day
	task := &modelTask{id: "a", job: "web/prod/shop", launched: start - 5*rollup.Minute, ended: rollup.Forever}
	l := newLedger(start, func(*record.Task) (uint32, uint32) { return 1000, 64 })
	l.measurements = []Measurement{
		{Task: "a", CPUSeconds: 3000, Memory: 1 << 20, at: start + 10*second},
		{Task: "a", CPUSeconds: 3006, Memory: 1 << 20, at: start + 40*second},
	}
	l.advance(start+50*second, slices.Values([]*record.Task{task.recordAt(start)}))
	s := l.minutes[rollup.MinuteAt(start)].jobs[task.job]
	require.Equal(t, []float64{50 * second, 30 * second, 6e6, 200}, []float64{s.TaskTime, s.MeasuredTime, s.UsedCPU,
		s.PeakCPUs})
}

func TestLedger_Peaks(t *testing.T) {
	t.Parallel()
	const start = 20_000 * rollup.Day
	run := func(job string, usedMiB uint32) *record.Task {
		return &record.Task{Id: job, Job: job, Run: "r", State: record.TaskState_TASK_STATE_FINISHED,
			LaunchedAt: start, EndedAt: start + 4*second, UsedCpu: 1000, UsedMemory: usedMiB * 1024}
	}
	sized, killed := run("sized", 900), run("killed", 0)
	sized.Sized = true
	killed.State, killed.Reason = record.TaskState_TASK_STATE_FAILED, reasonMemory
	l := newLedger(start, func(*record.Task) (uint32, uint32) { return 1000, 512 })
	l.advance(start+5*second, slices.Values([]*record.Task{run("plain", 100), sized, killed}))
	for job, want := range map[string][]float64{
		"plain": {1, 250, 100, 4 * second}, "sized": {0, 0, 0, 0}, "killed": {0, 0, 512, 4 * second},
	} {
		s := l.minutes[rollup.MinuteAt(start)].jobs[job]
		require.Equal(t, want, []float64{s.Runs, s.PeakCPUs, s.PeakMemory, s.DefaultTime}, job)
	}
}

// A run lasts 15 s, and the leader fails after 8 of them. The next leader subscribes 35 s later.
func TestLedger_EndDuringAnOutage(t *testing.T) {
	t.Parallel()
	const start = 20_000*rollup.Day + 40*second
	const launched, subscribed = start - 8*second, start + 35*second
	for name, c := range map[string]struct {
		launched     int64
		isReconciled bool      // the record ends without a report, before the executor's update arrives
		want         []float64 // task time, measured time, CPU time, runs
	}{
		"its update ends it":          {launched, false, []float64{7 * second, 7 * second, 7e6, 1}},
		"reconciliation ends it":      {launched, true, []float64{7 * second, 0, 0, 0}},
		"its agent's clock is behind": {subscribed + 3*second, false, []float64{second, second, 15e6, 1}},
	} {
		task := &record.Task{Id: "a", Job: "etl/prod/a", Run: "r", LaunchedAt: c.launched,
			State: record.TaskState_TASK_STATE_RUNNING}
		tasks, ends := slices.Values([]*record.Task{task}), map[string]lateEnd{"a": {launched + 15*second, subscribed}}
		l := newLedger(start, func(*record.Task) (uint32, uint32) { return 1000, 64 })
		l.advance(subscribed+second, tasks)
		task.State, task.EndedAt = record.TaskState_TASK_STATE_FINISHED, subscribed+4*second
		if !c.isReconciled {
			task.UsedCpu, task.UsedMemory, l.lateEnds = 15*second, 1024, ends
		}
		for i := range int64(5) { // the record and its end are repeated
			l.advance(subscribed+(i+1)*15*second, tasks)
			l.lateEnds = ends
		}
		var s rollup.Sums
		for _, m := range l.minutes {
			s.Add(m.jobs.Of(task.Job))
		}
		require.Equal(t, c.want, []float64{s.TaskTime, s.MeasuredTime, s.UsedCPU, s.Runs}, name)
		require.Equal(t, s.TaskTime*1000, s.RequestedCPU, name)
	}
}

// A run of 68 s with one CPU began 8 s before the failover, and ends before the new leader has measured it twice.
func TestLedger_RunThatSpansAFailover(t *testing.T) {
	t.Parallel()
	const start = 20_000 * rollup.Day
	task := &record.Task{Id: "a", Job: "etl/prod/a", Run: "r", State: record.TaskState_TASK_STATE_FINISHED,
		LaunchedAt: start - 8*second, EndedAt: start + 60*second, UsedCpu: 68 * second, UsedMemory: 1024}
	l := newLedger(start, func(*record.Task) (uint32, uint32) { return 1000, 64 })
	l.measurements = []Measurement{{Task: "a", CPUSeconds: 53, Memory: 200 << 20, at: start + 45*second}}
	l.advance(start+65*second, slices.Values([]*record.Task{task}))
	s := l.minutes[rollup.MinuteAt(start)].jobs[task.Job]
	require.Equal(t, []float64{60 * second, 60 * second, 60e6}, []float64{s.TaskTime, s.MeasuredTime, s.UsedCPU})
	require.EqualValues(t, 200, s.PeakMemory, "the agent's measurement is higher than the executor's")
}
