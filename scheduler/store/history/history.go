package history

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// Options configures a History. URL, Cluster and Held are required.
type Options struct {
	// URL is sqlite:// and the absolute path of a file, or a postgres:// URL as libpq accepts it.
	URL string
	// Cluster is the name of the cluster that the history belongs to.
	Cluster string
	// IsLeader reports whether this scheduler leads; only the leader writes a shared history. Nil means always.
	IsLeader func() bool
	// Held returns the finished records and events that this scheduler still holds in memory. The history calls it to
	// refill the queue after an overflow.
	Held func() engine.Durable
	// CheckSuccessor, if not nil, is called before a new incarnation follows a stored one, after which the history
	// rejects the stored one for good. While it returns an error, nothing is written.
	CheckSuccessor func() error
	// Keep limits the age of finished tasks, runs and deploys, EventsKeep that of events, and Size the
	// bytes in use. 0 means no limit.
	Keep, EventsKeep time.Duration
	Size             int64
	// Log defaults to slog.Default().
	Log *slog.Logger
	// Now is the wall clock. It defaults to time.Now.
	Now func() time.Time

	// queueItems and queueBytes limit the queue, and uptime is the monotonic clock, for tests.
	queueItems, queueBytes int
	uptime                 func() time.Duration
}

// History stores finished records and events. Its methods are safe for concurrent use.
type History struct {
	Options
	dialect dialect
	queue   queue
	store   atomic.Pointer[store] // nil until the database is open
	stats   stats

	// Used only by Run:
	nextPrune time.Time
	clock     clock

	mu           sync.Mutex
	lastErr      error // the last write or open error; nil after a success
	failingSince time.Time
	failureLog   logLimiter
}

// New returns a History; call Open and then Run. Invalid options give a *ConfigError.
func New(o Options) (*History, error) {
	if o.IsLeader == nil {
		o.IsLeader = func() bool { return true }
	}
	if o.Log == nil {
		o.Log = slog.Default()
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.queueItems == 0 {
		o.queueItems, o.queueBytes = maxQueueItems, maxQueueBytes
	}
	if o.uptime == nil {
		start := time.Now()
		o.uptime = func() time.Duration { return time.Since(start) }
	}
	d, err := dialectOf(o.URL)
	if err != nil {
		return nil, err
	}
	h := &History{Options: o, dialect: d, clock: newClock(o.Now, o.uptime), failureLog: logLimiter{now: o.Now}}
	h.queue = queue{maxItems: o.queueItems, maxBytes: o.queueBytes, now: o.Now, ready: make(chan struct{}, 1)}
	return h, nil
}

func dialectOf(address string) (dialect, error) {
	scheme, _, _ := strings.Cut(address, "://")
	switch scheme {
	case "sqlite":
		u, err := url.Parse(address)
		if err != nil || u.Host != "" || !strings.HasPrefix(u.Path, "/") || strings.HasSuffix(u.Path, "/") {
			return nil, configErrorf("%q is not a history URL: write it as sqlite:///var/lib/perigee/history.db",
				address)
		}
		return &sqliteFile{path: u.Path}, nil
	case "postgres", "postgresql":
		return newPostgres(address)
	}
	return nil, configErrorf("%q is not a history URL: write it as sqlite:///var/lib/perigee/history.db, "+
		"or postgres://user:password@host/database", address)
}

// Open opens the database. It returns only a *ConfigError, which means that this database must not be used. Any other
// error is logged, and Run retries.
func (h *History) Open(ctx context.Context) error {
	err := h.open(ctx)
	if configErr := new(ConfigError); errors.As(err, &configErr) {
		return err
	}
	h.recordResult(err)
	return nil
}

func (h *History) open(ctx context.Context) error {
	if h.store.Load() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	s, err := openStore(ctx, h.dialect, h.Cluster, h.Now)
	if err != nil {
		return err
	}
	if h.CheckSuccessor != nil {
		s.checkSuccessor = h.CheckSuccessor
	}
	h.store.Store(s)
	return nil
}

// Record implements engine.History.
func (h *History) Record(d engine.Durable) { h.queue.add(d) }

// Through implements engine.History. The index is 0 while the database is not open or has nothing of the
// journal's current incarnation.
func (h *History) Through() (index uint64, shared bool) {
	s := h.store.Load()
	if s == nil {
		return 0, h.dialect.isShared()
	}
	_, _, _, latest := h.queue.state()
	if m := s.cachedMark(); m.name == latest.incarnation {
		index = m.through
	}
	return index, h.dialect.isShared()
}

// Last implements engine.History.
func (h *History) Last() api.SeenEntry {
	s := h.store.Load()
	if s == nil {
		return api.SeenEntry{}
	}
	return s.cachedMark().last()
}

// Behind implements engine.History. Waiting would not help a history whose writes fail.
func (h *History) Behind() bool {
	items, bytes, _, _ := h.queue.state()
	if items < h.queueItems/behindDivisor && bytes < h.queueBytes/behindDivisor {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lastErr == nil
}

// behindDivisor sets the backlog at which a history counts as behind: a sixth of the queue's capacity.
const behindDivisor = 6

const (
	// batchDelay is how long to collect more entries for the same transaction.
	batchDelay = 200 * time.Millisecond
	// idleInterval is the pause between rounds with nothing to write.
	idleInterval = time.Second
	// standbyPollInterval is how often a standby checks how far the leader has written.
	standbyPollInterval = 2 * time.Second
	// openTimeout and writeTimeout limit one attempt.
	openTimeout  = 30 * time.Second
	writeTimeout = 2 * time.Minute
	// flushTimeout limits the last writes at shutdown.
	flushTimeout = 5 * time.Second
	// After failures the backoff doubles from minBackoff to maxBackoff.
	minBackoff = 250 * time.Millisecond
	maxBackoff = 15 * time.Second
)

// Run writes recorded entries until ctx ends, then spends up to flushTimeout draining the queue. It returns a
// *ConfigError if a database that Open could not reach turns out to be unusable.
func (h *History) Run(ctx context.Context) error {
	defer h.Close()
	failures := 0
	for ctx.Err() == nil {
		wait, err := h.runOnce(ctx)
		if configErr := new(ConfigError); errors.As(err, &configErr) && h.store.Load() == nil {
			return err // as Open would have done
		}
		if ctx.Err() != nil {
			break
		}
		h.recordResult(err)
		if err == nil {
			failures = 0
		} else {
			failures++
			wait = retry.Backoff{Min: minBackoff, Max: maxBackoff}.Delay(failures)
		}
		h.wait(ctx, wait, err == nil)
	}
	flushCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout)
	defer cancel()
	for h.store.Load() != nil {
		if n, err := h.writeBatch(flushCtx); n == 0 || err != nil {
			h.recordResult(err)
			break
		}
	}
	return nil
}

// wait pauses for d. If wakeOnEntry is set, it returns batchDelay after an entry is queued instead.
func (h *History) wait(ctx context.Context, d time.Duration, wakeOnEntry bool) {
	if d <= 0 {
		return
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	wake := h.queue.ready
	if !wakeOnEntry {
		wake = nil
	}
	select {
	case <-timer.C:
	case <-ctx.Done():
	case <-wake:
		_ = retry.Sleep(ctx, batchDelay)
	}
}

// runOnce does one round of opening, writing and retention, and returns how long to pause before the next.
func (h *History) runOnce(ctx context.Context) (wait time.Duration, err error) {
	if err := h.open(ctx); err != nil {
		return 0, err
	}
	if err := h.closeIfDeleted(); err != nil {
		return 0, err
	}
	if h.dialect.isShared() && !h.IsLeader() {
		return standbyPollInterval, h.followLeader(ctx)
	}
	n, err := h.writeBatch(ctx)
	if err != nil {
		return 0, err
	}
	if now := time.Now(); now.After(h.nextPrune) {
		more, err := h.prune(ctx)
		if err != nil {
			return 0, err
		}
		h.nextPrune = now.Add(retentionInterval)
		if more {
			h.nextPrune, n = now, 1
		}
	}
	if n > 0 {
		return 0, nil
	}
	return idleInterval, nil
}

// followLeader removes entries from the queue that the leader has written.
func (h *History) followLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	s := h.store.Load()
	if err := s.refreshMark(ctx); err != nil {
		return err
	}
	h.refillQueue()
	m := s.cachedMark()
	h.queue.dropSuperseded(m.name)
	h.queue.trim(journalPos{m.name, m.through})
	h.stats.refreshUsage(ctx, s)
	return nil
}

// writeBatch writes the first batch of the queue and returns how many entries it had.
func (h *History) writeBatch(ctx context.Context) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	h.refillQueue()
	h.queue.dropSuperseded(h.store.Load().cachedMark().name)
	entries := h.queue.peek(maxRecordsPerTx)
	if len(entries) == 0 {
		return 0, nil
	}
	began := time.Now()
	lost, err := h.store.Load().storeEntries(ctx, entries)
	h.stats.lost.Add(int64(lost))
	if err != nil {
		return 0, fmt.Errorf("write to the history: %w", err)
	}
	h.stats.observeWrite(entries, time.Since(began))
	h.queue.ack(entries)
	return len(entries), nil
}

// refillQueue refills the queue from the scheduler's memory if the queue has overflowed.
func (h *History) refillQueue() {
	if !h.queue.resume() {
		return
	}
	d := h.Held()
	if d.Incarnation == "" {
		return // the journal is not loaded yet; the engine will record all of it then
	}
	h.queue.refill(d)
	h.Log.Warn("history queue overflowed; refilling it from the live state",
		"index", d.Index, "finished", len(d.Finished), "events", len(d.Events))
}

// Close closes the database. Later queries fail.
func (h *History) Close() {
	if s := h.store.Swap(nil); s != nil {
		if err := s.close(); err != nil {
			h.Log.Warn("cannot close the history", "error", err)
		}
	}
}

// recordResult records the result of an attempt. It logs the same failure at most once a minute.
func (h *History) recordResult(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case err == nil && h.lastErr != nil:
		h.Log.Info("history is writable again", "after", h.Now().Sub(h.failingSince).Round(time.Millisecond))
		h.lastErr = nil
	case err != nil:
		h.stats.errors.Add(1)
		if h.lastErr == nil {
			h.failingSince = h.Now()
		}
		h.lastErr = err
		if h.failureLog.allow(err) {
			items, _, _, _ := h.queue.state()
			h.Log.Error("cannot write to history; keeping finished tasks and runs in memory, up to a limit",
				"error", err, "waiting", items)
		}
	}
}

// lastError returns the error that currently prevents writes, or nil.
func (h *History) lastError() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lastErr
}

// logLimiter limits a repeated error to one log line a minute.
type logLimiter struct {
	now     func() time.Time
	lastMsg string
	at      time.Time
}

// allow reports whether err should be logged now, and if so records that it was.
func (r *logLimiter) allow(err error) bool {
	now := r.now()
	if err.Error() == r.lastMsg && now.Sub(r.at) < time.Minute {
		return false
	}
	r.lastMsg, r.at = err.Error(), now
	return true
}
