package sources

import (
	"container/list"
	"context"
	"maps"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/perigee-sched/perigee/internal/probe"
	"github.com/perigee-sched/perigee/internal/retry"
)

const (
	// maxConcurrent limits the checks in progress in all stores together.
	maxConcurrent = 64
	// Each store has its own workers, so that one that hangs delays no other. They make 20 checks a second.
	workersPerStore = 4
	workerDelay     = 200 * time.Millisecond
	// maxChecksPerMinute limits how often users can have one source checked. Then they get its last result.
	maxChecksPerMinute = 5
	// maxBacklog limits the checks that wait for one store. A later scan requests the others again.
	maxBacklog = 10_000
)

// queue runs checks within the limits of their stores, and keeps their results. It is safe for concurrent use.
type queue struct {
	ctx     context.Context // of all checks, which outlive the requests that wait for them
	send    func(context.Context, target) (result, bool)
	slots   *semaphore.Weighted
	running sync.WaitGroup

	mu      sync.Mutex
	entries map[key]*entry
	stores  map[string]*store
}

// entry is the state of one source and login.
type entry struct {
	last    result
	done    chan struct{} // nil unless a check waits or is in progress
	waiting *list.Element // in the backlog of its store
	// checks counts those in the minute after minuteBegan.
	checks      int
	minuteBegan time.Time
}

type store struct {
	backlog     list.List // of target
	workers     int
	pausedUntil time.Time
	aliveAt     time.Time // when it last gave a definite response, or had no checks
}

// urgency says whether somebody waits for a check.
type urgency bool

const (
	routine urgency = false
	urgent  urgency = true
)

func newQueue(ctx context.Context, send func(context.Context, target) (result, bool)) *queue {
	return &queue{ctx: ctx, send: send, slots: semaphore.NewWeighted(maxConcurrent),
		entries: map[key]*entry{}, stores: map[string]*store{}}
}

// request starts or joins a check, and returns a channel that closes at its end; nil if a limit allows no check now.
func (q *queue) request(t target, u urgency) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	e, s, now := getOrAdd(q.entries, t.key), getOrAdd(q.stores, t.store), time.Now()
	if e.done == nil {
		isFull := s.backlog.Len() >= maxBacklog
		if q.ctx.Err() != nil || isFull || now.Before(s.pausedUntil) || !e.countCheck(now) {
			return nil
		}
		e.done = make(chan struct{})
		e.waiting = s.backlog.PushBack(t)
		q.addWorker(s, now)
	}
	if u == urgent && e.waiting != nil {
		s.backlog.MoveToFront(e.waiting)
	}
	return e.done
}

func getOrAdd[K comparable, V any](m map[K]*V, k K) *V {
	if m[k] == nil {
		m[k] = new(V)
	}
	return m[k]
}

// countCheck reports whether another check is within maxChecksPerMinute.
func (e *entry) countCheck(now time.Time) bool {
	if now.Sub(e.minuteBegan) >= time.Minute {
		e.minuteBegan, e.checks = now, 0
	}
	e.checks++
	return e.checks <= maxChecksPerMinute
}

func (e *entry) endCheck() {
	close(e.done)
	e.done = nil
}

func (q *queue) addWorker(s *store, now time.Time) {
	if s.workers == 0 {
		s.aliveAt = now
	}
	if s.workers < workersPerStore {
		s.workers++
		q.running.Go(func() { q.work(s) })
	}
}

func (q *queue) work(s *store) {
	for t, ok := q.next(s); ok; t, ok = q.next(s) {
		if hasBacklog := q.finish(s, t, q.check(t)); hasBacklog {
			_ = retry.Sleep(q.ctx, workerDelay) // next notices the end of ctx
		}
	}
}

// next takes a worker's next target, or retires the worker. It drops the backlog of a paused store.
func (q *queue) next(s *store) (target, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for s.backlog.Len() > 0 {
		t := s.backlog.Remove(s.backlog.Front()).(target)
		e := q.entries[t.key]
		e.waiting = nil
		if q.ctx.Err() == nil && !time.Now().Before(s.pausedUntil) {
			return t, true
		}
		e.endCheck()
	}
	s.workers--
	return target{}, false
}

// check returns the zero result if it has checked nothing.
func (q *queue) check(t target) result {
	if q.slots.Acquire(q.ctx, 1) != nil {
		return result{}
	}
	defer q.slots.Release(1)
	r, ok := q.send(q.ctx, t)
	if ok && q.ctx.Err() == nil {
		r.at = time.Now()
	}
	return r
}

func (q *queue) finish(s *store, t target, r result) (hasBacklog bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.entries[t.key]
	if !r.at.IsZero() {
		e.setLast(r)
	}
	if r.Outcome.IsDefinite() {
		s.aliveAt = r.at
	}
	if until := r.at.Add(r.RetryAfter); until.After(s.pausedUntil) {
		s.pausedUntil = until
	}
	e.endCheck()
	return s.backlog.Len() > 0
}

func (e *entry) setLast(r result) {
	r.wasReadable = e.last.wasReadable || r.Outcome == probe.Readable
	e.last = r
}

// note keeps the result of a check that was made elsewhere, if it is definite and news. It returns whether this
// scheduler has ever read the target.
func (q *queue) note(t target, r probe.Result) (wasReadable bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := getOrAdd(q.entries, t.key)
	if r.Outcome.IsDefinite() && r.Outcome != e.last.Outcome {
		e.setLast(result{Result: r, at: time.Now()})
	}
	return e.last.wasReadable
}

// last returns the latest result for a target, and whether another check waits or is in progress.
func (q *queue) last(t target) (r result, isPending bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if e := q.entries[t.key]; e != nil {
		return e.last, e.done != nil
	}
	return r, false
}

// silence returns how long a target's store has had checks without a definite response.
func (q *queue) silence(t target) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if s := q.stores[t.store]; s != nil && s.workers > 0 {
		return time.Since(s.aliveAt)
	}
	return 0
}

// forget drops the results and pauses that ended before a time.
func (q *queue) forget(before time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	maps.DeleteFunc(q.entries, func(_ key, e *entry) bool { return e.done == nil && e.last.at.Before(before) })
	maps.DeleteFunc(q.stores, func(_ string, s *store) bool { return s.workers == 0 && s.pausedUntil.Before(before) })
}

// await waits until the checks from request have ended, or for at most timeout.
func await(ctx context.Context, timeout time.Duration, checks []<-chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for _, done := range checks {
		if done != nil {
			select {
			case <-done:
			case <-ctx.Done():
			}
		}
	}
}
