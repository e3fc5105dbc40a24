package serverset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// ensemble manages the ServerSets in one ZooKeeper ensemble while this scheduler leads. Ensembles do not
// wait for each other.
type ensemble struct {
	servers     string
	external    bool // specified by jobs, not in the configuration
	registry    *registry
	term        term
	leads       func() bool
	onAnnounced func(tasks []string, deploys map[string]uint32) // those that waited for their announcement
	log         *slog.Logger
	stats       *Stats
	client      *zookeeper.Client

	mu          sync.Mutex
	sets        map[string]*set
	queue       []*set        // sets to check, in order
	ready       chan struct{} // holds a token while the queue is not empty
	outage      string        // why nothing can be written, or ""
	outageSince time.Time     // when the outage began

	externals externals // only for the configured ensemble
}

// errDeposed means that a later leader holds the fence.
var errDeposed = errors.New("another scheduler announces now")

// errNoLease means that this scheduler cannot be sure that it leads. It may still renew its lease.
var errNoLease = errors.New("the leader's lease has lapsed")

// errIdle means that the ensemble is no longer needed.
var errIdle = errors.New("no job is announced here")

// connectTimeout is how long connecting may take, or a lost connection may be down, before that is reported.
const connectTimeout = 3 * time.Second

// run keeps the ensemble's sets up to date until ctx is done or the ensemble is no longer needed.
func (e *ensemble) run(ctx context.Context) {
	defer e.client.Close()
	defer context.AfterFunc(ctx, e.client.Close)() // cancels pending calls
	for ctx.Err() == nil {
		err := e.connect(ctx)
		switch {
		case ctx.Err() != nil, errors.Is(err, errIdle):
			return
		case errors.Is(err, errDeposed):
			e.log.Info("another scheduler announces instances now", "zookeeper", e.servers)
			<-ctx.Done()
			return
		}
		e.setOutage(err)
		if e.shouldAbandon() {
			return
		}
		retry.Sleep(ctx, reconnectPause)
	}
}

const reconnectPause = 200 * time.Millisecond

func (e *ensemble) connect(ctx context.Context) error {
	waitCtx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	session, err := e.client.Session(waitCtx)
	if err != nil {
		return err
	}
	return (&connection{ensemble: e, session: session, knownParents: map[string]bool{}}).run(ctx)
}

// setOutage records why nothing can be written, or that it works again if err is nil. It logs changes.
func (e *ensemble) setOutage(err error) {
	reason := ""
	if err != nil {
		reason = err.Error()
		e.stats.failures.Add(1)
	}
	e.mu.Lock()
	prev := e.outage
	e.outage = reason
	if prev == "" {
		e.outageSince = time.Now()
	}
	e.mu.Unlock()
	switch {
	case prev == "" && reason != "":
		e.log.Warn("cannot announce instances; tasks keep running, and changes are announced once ZooKeeper is back",
			"zookeeper", e.servers, "error", reason)
	case prev != "" && reason == "":
		e.log.Info("announcing instances again", "zookeeper", e.servers)
	}
}

// abandonAfter is how long to wait for an unreachable ensemble that no job uses any longer. It may be gone
// for good.
const abandonAfter = 24 * time.Hour

// shouldAbandon reports whether to stop waiting for an ensemble, and logs the consequences.
func (e *ensemble) shouldAbandon() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.external || time.Since(e.outageSince) < abandonAfter {
		return false
	}
	for _, s := range e.sets {
		if len(s.jobs) > 0 {
			return false
		}
	}
	e.log.Warn("gave up a ZooKeeper that no job names any more; ServerSets there may have members that are gone",
		"zookeeper", e.servers)
	return true
}

// claim sets a job's members in a ServerSet. release removes them.
func (e *ensemble) claim(path, job string, s share) {
	e.mu.Lock()
	defer e.mu.Unlock()
	target := e.getSet(path)
	if prev, ok := target.jobs[job]; ok && prev.equal(s) {
		return
	}
	target.jobs[job] = s
	e.markChanged(target)
}

func (e *ensemble) release(path, job string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if s := e.sets[path]; s != nil {
		delete(s.jobs, job)
		e.markChanged(s)
	}
}

// isIdle reports whether an ensemble specified by jobs has no ServerSets left.
func (e *ensemble) isIdle() bool { return e.external && len(e.sets) == 0 }

// getSet returns the set at a path, and creates it if necessary. The caller holds mu.
func (e *ensemble) getSet(path string) *set {
	s := e.sets[path]
	if s == nil {
		s = &set{path: path, jobs: map[string]share{}}
		e.sets[path] = s
	}
	return s
}

// markChanged updates the owner of a set and queues it for writing. The caller holds mu.
func (e *ensemble) markChanged(s *set) {
	s.updateOwner()
	if s.changedAt.IsZero() {
		s.changedAt = time.Now()
	}
	e.enqueue(s)
}

// enqueue queues a set, unless it is busy or waits for a retry. The caller holds mu.
func (e *ensemble) enqueue(s *set) {
	switch {
	case s.busy:
		s.dirty = true
	case !s.queued && !time.Now().Before(s.retryAt):
		s.queued = true
		e.queue = append(e.queue, s)
		signal(e.ready)
	}
}

// signal puts a token into c without blocking.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// maxSets is the maximum number of sets in a batch.
const maxSets = 256

// takeBatch returns the next batch of sets. They belong to the caller until it calls done.
func (e *ensemble) takeBatch(ctx context.Context) ([]*set, error) {
	for {
		select {
		case <-e.ready:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		e.mu.Lock()
		n := min(len(e.queue), maxSets)
		batch := append([]*set(nil), e.queue[:n]...)
		e.queue = append(e.queue[:0], e.queue[n:]...)
		for _, s := range batch {
			s.queued, s.busy = false, true
			s.writes++
		}
		if len(e.queue) > 0 {
			signal(e.ready)
		}
		e.mu.Unlock()
		if n > 0 {
			return batch, nil
		}
	}
}

// done releases a set after takeBatch, and requeues it if it has changed meanwhile. The caller holds mu.
func (e *ensemble) done(s *set) {
	s.busy = false
	if s.dirty {
		s.dirty = false
		e.enqueue(s)
	}
}

// markWritten records that a set was written successfully. The caller holds mu.
func (e *ensemble) markWritten(s *set) {
	s.problem, s.attempts, s.retryAt = "", 0, time.Time{}
	if !s.dirty && !s.changedAt.IsZero() {
		e.stats.observeLatency(time.Since(s.changedAt))
		s.changedAt = time.Time{}
	}
	if tasks, deploys := s.waitingTasks(), s.waitingDeploys(); len(tasks)+len(deploys) > 0 && !s.dirty {
		e.onAnnounced(tasks, deploys)
	}
	if len(s.jobs) == 0 && !s.dirty {
		delete(e.sets, s.path)
	}
	e.done(s)
}

// markFailed records why a set cannot be written, and schedules a retry. The caller holds mu.
func (e *ensemble) markFailed(s *set, err error) {
	reason := err.Error()
	if s.problem != reason {
		e.log.Warn("cannot announce instances in a ServerSet", "zookeeper", e.servers, "path", s.path, "error", reason)
	}
	e.stats.failures.Add(1)
	wait := s.recordFailure(reason, time.Now())
	s.dirty = false
	e.done(s)
	time.AfterFunc(wait, func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.sets[s.path] == s { // after a reconnect, it may have been removed in the meantime
			e.enqueue(s)
		}
	})
}

// problem returns the reason why a job's members at a path are not announced, or "".
func (e *ensemble) problem(path, job string) string {
	e.mu.Lock()
	defer e.mu.Unlock()
	s := e.sets[path]
	if s == nil {
		return ""
	}
	reason := cmp.Or(s.exclusionReason(job), s.problem)
	if reason == "" && e.outage != "" && s.pendingCount() > 0 {
		reason = fmt.Sprintf("ZooKeeper %s is unavailable: %s", e.servers, e.outage)
	}
	return reason
}
