package engine

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
)

// leadership is one term of this scheduler as leader.
type leadership struct {
	e      *Engine
	term   lease.Term // nil without a lease
	caller Caller
	id     string // see record.Leadership

	accepts  chan *acceptRequest // received from only while the journal is refused
	verified chan struct{}       // closed once the journal is known to lack nothing

	conn        connection
	driverEnded chan error // receives the error of a driver that ended by itself

	inbox    inbox
	resigned chan struct{} // closed by resign
	resign   func()
	stopped  chan struct{} // closed when all requests have their replies
	released chan struct{} // closed when another scheduler may lead

	compactions chan struct{} // has a token when a compaction may be due
	stall       stallState

	began    time.Time // when the current load began
	core     *core.Core
	clock    *clock    // of the core
	wake     int64     // requested by the last step, like instant
	instant  int64     // the next cron instant
	behind   int64     // ms, as last delivered to the core
	backlog  backlog   // requests that wait for their turn
	cheapAt  time.Time // when a step last took a cheap request
	watchdog watchdog
	position journal.Position // owned by the writer once it runs
	steps    stepIndex        // which steps are in which entries
}

// leadershipIDLength gives 60 random bits.
const leadershipIDLength = 12

func newLeadership(e *Engine, term lease.Term) *leadership {
	l := &leadership{
		e: e, term: term, caller: e.opts.Caller, id: rand.Text()[:leadershipIDLength],
		accepts:     make(chan *acceptRequest),
		verified:    make(chan struct{}),
		inbox:       newInbox(),
		resigned:    make(chan struct{}),
		stopped:     make(chan struct{}),
		released:    make(chan struct{}),
		compactions: make(chan struct{}, 1),
		driverEnded: make(chan error, 1),
	}
	l.resign = sync.OnceFunc(func() { close(l.resigned) })
	return l
}

// leaseNotRenewed explains why a leader is idle whose lease may have expired.
const leaseNotRenewed = "its lease is not renewed, so another may lead"

// isInTerm reports whether the lease was still valid the given time ago, so that no other scheduler could
// have been elected. It uses the monotonic clock, so setting the wall clock has no effect.
func (l *leadership) isInTerm(ago time.Duration) bool {
	return l.term == nil || time.Now().Add(-ago).Before(l.term.Deadline())
}

// isBlocked reports whether pending writes may have to wait until another scheduler leads.
func (l *leadership) isBlocked() bool {
	return l.term != nil && (l.stall.reason() != "" || !l.isInTerm(0))
}

func (l *leadership) deliver(ctx context.Context, events ...core.Input) error {
	for chunk := range slices.Chunk(slices.Clone(events), eventsPerChunk) {
		if err := send(ctx, l.inbox.events, chunk, l.stopped); err != nil {
			return err
		}
	}
	return nil
}

func (l *leadership) submit(ctx context.Context, w *waiter) error {
	if err := l.stall.check(); err != nil {
		return err
	}
	if !l.isInTerm(rejectAfter) {
		return fmt.Errorf("%w: %s; nothing was changed", ErrUnavailable, leaseNotRenewed)
	}
	return send(ctx, l.inbox.requests, w, l.stopped)
}

// Reasons for a leadership to end without a failure.
var (
	errLeaseLost = errors.New("the lease ended: it was not renewed in time")
	errResigned  = errors.New("it was asked to step down")
)

// run leads: it raises the journal's epoch, loads the rest of the journal, and loops until ctx or the lease ends, or
// something fails. Unless the lease ended, it then gives a write in progress a grace period to finish; on a clean end,
// also the calls already made to Mesos. It starts nothing new.
func (l *leadership) run(ctx context.Context) error {
	defer close(l.stopped)
	w := newWriter(l)
	group, groupCtx := errgroup.WithContext(ctx)
	l.conn = l.connect(ctx)
	group.Go(func() error { return l.watch(groupCtx) })
	group.Go(func() error {
		if err := l.awaitCompleteJournal(groupCtx); err != nil {
			return err
		}
		close(l.verified)
		group.Go(func() error { return l.watchSeen(groupCtx) })
		if err := l.upgradeJournal(groupCtx); err != nil {
			return err
		}
		group.Go(func() error { return l.compactLoop(groupCtx) })
		return l.supervise(groupCtx, w)
	})
	err := group.Wait()
	if clean := ctx.Err() != nil || errors.Is(err, errResigned); clean && l.isInTerm(0) {
		l.conn.flush()
	}
	l.abandon(w, err)
	l.conn.close()
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		return nil
	}
	return err
}

// driverError is an error that ended a driver. The next leadership's driver would fail in the same way.
type driverError struct{ err error }

func (e *driverError) Error() string { return e.err.Error() }
func (e *driverError) Unwrap() error { return e.err }

// watch ends the leadership when its lease or its driver ends, or when a step-down is requested.
func (l *leadership) watch(ctx context.Context) error {
	var lost <-chan struct{}
	if l.term != nil {
		lost = l.term.Lost()
	}
	select {
	case <-lost:
		return errLeaseLost
	case <-l.resigned:
		return errResigned
	case err := <-l.driverEnded:
		if err == nil {
			err = errors.New("the connection to Mesos ended by itself")
		}
		return &driverError{err}
	case <-ctx.Done():
		return ctx.Err()
	}
}

// connection is a running driver.
type connection struct {
	flush func()
	close func()
}

// flushTimeout bounds the wait for responses to calls made before a hand-over. The next leader would have to find out
// the outcome of the remaining calls.
const flushTimeout = time.Second

// connect starts the driver, which looks for a master while the state is loaded. The driver outlives
// everything that makes calls.
func (l *leadership) connect(ctx context.Context) connection {
	if l.e.opts.Connect == nil {
		return connection{flush: func() {}, close: func() {}}
	}
	driver := l.e.opts.Connect(l.deliver)
	l.caller = driver
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var c connection
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := driver.Run(ctx); ctx.Err() == nil {
			select {
			case l.driverEnded <- err:
			default: // the leadership ends for an earlier driver
			}
		}
	}()
	c.flush = func() {
		ctx, cancel := context.WithTimeout(ctx, flushTimeout)
		defer cancel()
		if err := driver.Flush(ctx); err != nil {
			l.e.log.Info("handing over with calls to Mesos unanswered", "error", err)
		}
	}
	c.close = func() {
		cancel()
		<-done
	}
	return c
}

// readJournal raises the journal's epoch, and reads the rest of the journal into the replica. It returns the
// journal's state, which is not the published view if the journal has lost entries of that.
func (l *leadership) readJournal(ctx context.Context) (*View, error) {
	e := l.e
	l.began = e.now()
	position, err := e.opts.Journal.Lead(ctx, e.replica)
	if err != nil {
		return nil, fmt.Errorf("lead the journal: %w", err)
	}
	l.position = position
	l.clock = newClock(e.now, e.log)
	return e.replica.finish(position), nil
}

// load loads a core from the view.
func (l *leadership) load(w *writer) error {
	e, v := l.e, l.e.View()
	read, preloaded := e.now(), e.preload
	e.preload = newPreload(e.opts.Core)
	var loaded *core.Core
	var err error
	if f := l.watchdog.guard(w, nil, func() {
		loaded, err = preloaded.load(v, l.watchdog.trace)
	}); f != nil {
		return f
	}
	if schedule := new(core.ScheduleError); errors.As(err, &schedule) {
		return &failure{cause: err, work: core.Work{Owner: schedule.Owner, Activity: core.Loading}}
	}
	if err != nil {
		return &unreadableError{fmt.Errorf("load the state: %w", err)}
	}
	l.core, l.wake, l.instant, l.behind = loaded, 0, 0, 0
	e.log.Info("loaded the journal", "index", v.Index, "epoch", v.Epoch, "records", v.records.Len(),
		"tasks", v.tasks.Len(), "read", read.Sub(l.began).Round(time.Millisecond),
		"took", e.now().Sub(l.began).Round(time.Millisecond))
	return nil
}
