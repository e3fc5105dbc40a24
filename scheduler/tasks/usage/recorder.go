package usage

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

// RecorderOptions configure a Recorder. All are required, unless they say otherwise.
type RecorderOptions struct {
	Archive *rollup.Archive
	// Shared is true if all schedulers use the same store. Otherwise each pulls the buckets of its Peers.
	Shared bool
	Peers  func() []rollup.Source
	// Interval is the interval between measurements, or 0.
	Interval time.Duration
	// IsLeader reports whether this scheduler leads, and no other can. Only the leader accounts.
	IsLeader func() bool
	// Tasks returns a snapshot of the live state's tasks.
	Tasks func() iter.Seq[*record.Task]
	// Services yields the current instances of the services that want any. It may be nil.
	Services iter.Seq[Instances]
	// PastTasks yields at least the tasks that have left the live state and ended after a time. It is nil without a
	// history.
	PastTasks func(ctx context.Context, since int64, yield func(*record.Task)) error
	// Requested returns a task's CPUs in thousandths, and its memory in MiB.
	Requested func(*record.Task) (cpus, memory uint32)
	Log       *slog.Logger
}

// Recorder accounts for the usage of jobs, and keeps the archive up to date.
type Recorder struct {
	RecorderOptions
	// Failed counts failed attempts to write to the archive.
	Failed atomic.Uint64

	// Used only by account:
	ledger  *ledger // nil unless this scheduler leads
	unsaved map[rollup.Key]*rollup.Bucket

	mu           sync.Mutex
	collecting   bool // there is a ledger, or about to be
	finished     []*record.Task
	measurements []Measurement
	lateEnds     map[string]lateEnd // also without a ledger: they arrive as soon as this scheduler leads
}

const (
	// maxAccountInterval is the longest interval between two updates of the archive, unless they take so long that
	// they would exceed 1/throttleFactor of the time.
	maxAccountInterval = 15 * time.Second
	// commitLag is how far the ledger stays behind the clock, in ms. A task's end is known only once it is durable.
	commitLag = 2000
	// maxUnsaved is the number of minutes that wait in memory while the archive cannot be written.
	maxUnsaved = 180
	// takeoverTimeout limits how long a new leader waits for each peer's latest minutes, and the last write at
	// shutdown.
	takeoverTimeout = 2 * time.Second
	// archiveTimeout limits other work on the archive. What is left continues in the next round.
	archiveTimeout = time.Minute
	// compactInterval is the interval between rollups.
	compactInterval = 5 * time.Minute
)

// NewRecorder returns a Recorder. Call Run to start it.
func NewRecorder(o RecorderOptions) *Recorder {
	o.Interval = max(min(cmp.Or(o.Interval, maxAccountInterval), maxAccountInterval), time.Second)
	return &Recorder{RecorderOptions: o, unsaved: map[rollup.Key]*rollup.Bucket{}, lateEnds: map[string]lateEnd{}}
}

// AddFinished takes records that have ended, which may be repeated. They can leave the live state at any moment, so
// snapshots of it would miss some. It does not block.
func (r *Recorder) AddFinished(records []record.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range records {
		if t, ok := m.(*record.Task); ok && r.collecting {
			r.finished = append(r.finished, t)
		}
	}
}

// AddMeasurement takes a measurement that was just made. It does not block.
func (r *Recorder) AddMeasurement(m Measurement) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.collecting {
		m.at = r.Archive.Now()
		r.measurements = append(r.measurements, m)
	}
}

// AddEnd takes the timestamp of a task's terminal status update, and the time at which this leader last subscribed to
// Mesos. A task that ended before then is accounted for only up to the timestamp. It does not block.
func (r *Recorder) AddEnd(task string, at, subscribedAt int64) {
	if at <= 0 || at >= subscribedAt {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lateEnds[task] = lateEnd{at, subscribedAt}
}

// recentLateEnds returns the late ends that can still change an open minute, and forgets the others.
func (r *Recorder) recentLateEnds(now int64) map[string]lateEnd {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.lateEnds, func(_ string, e lateEnd) bool { return e.subscribedAt < now-rollup.OpenFor })
	return maps.Clone(r.lateEnds)
}

// takeInputs returns the inputs since the last call, and sets whether to collect more.
func (r *Recorder) takeInputs(collect bool) (finished []*record.Task, measurements []Measurement) {
	r.mu.Lock()
	defer r.mu.Unlock()
	finished, measurements = r.finished, r.measurements
	r.collecting, r.finished, r.measurements = collect, nil, nil
	return finished, measurements
}

// Run records until ctx is done, and then returns nil.
func (r *Recorder) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { r.maintainLoop(ctx) })
	for failing := false; ctx.Err() == nil; {
		began := time.Now()
		err := r.account(ctx)
		failing = r.report(ctx, err, failing)
		pause := min(max(r.Interval, throttleFactor*time.Since(began)), time.Minute)
		if r.ledger == nil && err == nil {
			pause = leaderPollInterval
		}
		retry.Sleep(ctx, pause)
	}
	if r.ledger != nil {
		lastCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), takeoverTimeout)
		defer cancel()
		_ = r.account(lastCtx) // the next leader makes up for the requests
	}
	return nil
}

// report counts a failure, and logs it unless the previous attempt failed too. It returns whether err is one.
func (r *Recorder) report(ctx context.Context, err error, wasFailing bool) bool {
	if err == nil || ctx.Err() != nil {
		return false
	}
	r.Failed.Add(1)
	if !wasFailing {
		r.Log.Warn("cannot record the usage of jobs; retrying", "error", err)
	}
	return true
}

// account brings the ledger up to date if this scheduler leads, and saves what has changed.
func (r *Recorder) account(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, archiveTimeout)
	defer cancel()
	if r.ledger != nil {
		if behind := r.Archive.Now() - r.ledger.through; max(behind, -behind) > rollup.OpenFor {
			r.ledger = nil // the clock has jumped, or the process was suspended
		}
	}
	if r.ledger == nil && r.IsLeader() {
		if err := r.resume(ctx); err != nil {
			r.takeInputs(false)
			return err
		}
	}
	// In this order, no other leader can have changed anything between the snapshot and now.
	now, tasks := r.Archive.Now(), r.Tasks()
	if !r.IsLeader() {
		r.ledger = nil
	}
	finished, measurements := r.takeInputs(r.ledger != nil)
	if l := r.ledger; l != nil {
		l.finished = append(l.finished, finished...)
		l.measurements = slices.Insert(measurements, 0, l.measurements...) // reuses the far larger array
		l.lateEnds = r.recentLateEnds(now)
		if r.Services != nil {
			l.addInstances(now-commitLag, r.Services)
		}
		l.advance(now-commitLag, tasks)
		for _, b := range l.takeChanges(now) {
			r.unsaved[b.Key] = b
		}
	}
	return r.save(ctx)
}

// resume starts a ledger where the previous one stopped, or now if that was long ago.
func (r *Recorder) resume(ctx context.Context) error {
	r.takeInputs(true)
	if err := r.save(ctx); err != nil {
		return err
	}
	r.pull(ctx, takeoverTimeout)
	latest, err := r.Archive.Latest(ctx)
	if err != nil {
		return fmt.Errorf("read the latest usage: %w", err)
	}
	l := newLedger(r.Archive.Now()-commitLag, r.Requested)
	if latest != nil {
		l = newLedger(latest.Through, r.Requested)
		if err := l.continueMinute(latest); err != nil {
			return err
		}
	}
	add := func(t *record.Task) {
		if t.State.Terminal() && endOf(t) > l.start {
			l.finished = append(l.finished, t)
		}
	}
	// Tasks move from the live state to the history, so this order misses none.
	for t := range r.Tasks() {
		add(t)
	}
	if r.PastTasks != nil {
		if err := r.PastTasks(ctx, l.start, add); err != nil {
			return fmt.Errorf("read the tasks that ended since usage was last recorded: %w", err)
		}
	}
	r.ledger = l
	return nil
}

// save writes the unsaved minutes, oldest first: a successor continues after the newest one that it finds.
func (r *Recorder) save(ctx context.Context) error {
	keys := slices.Sorted(maps.Keys(r.unsaved))
	for i, k := range keys {
		if len(keys)-i <= maxUnsaved {
			if err := r.Archive.PutUsage(ctx, r.unsaved[k]); err != nil {
				return err
			}
		}
		delete(r.unsaved, k)
	}
	return nil
}

// pull copies what the other schedulers have recorded. Reports show the time that is missing, so an unreachable
// scheduler is no error.
func (r *Recorder) pull(ctx context.Context, timeout time.Duration) {
	if r.Shared {
		return
	}
	for _, peer := range r.Peers() {
		peerCtx, cancel := context.WithTimeout(ctx, timeout)
		if err := r.Archive.Pull(peerCtx, peer); err != nil {
			r.Log.Debug("cannot copy usage from another scheduler", "scheduler", peer, "error", err)
		}
		cancel()
	}
}

// maintainLoop replicates and compacts the archive until ctx is done.
func (r *Recorder) maintainLoop(ctx context.Context) {
	var compactAt time.Time
	for failing := false; ctx.Err() == nil; retry.Sleep(ctx, r.Interval) {
		r.pull(ctx, archiveTimeout)
		if time.Now().Before(compactAt) || r.Shared && !r.IsLeader() {
			continue
		}
		compactAt = time.Now().Add(compactInterval)
		compactCtx, cancel := context.WithTimeout(ctx, archiveTimeout)
		failing = r.report(ctx, r.Archive.Compact(compactCtx), failing)
		cancel()
	}
}
