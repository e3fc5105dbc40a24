package engine

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
)

// Run leads while it holds the lease, and otherwise follows the journal. When ctx ends, it hands over and
// returns nil. After a leadership that ended for another reason, it stands for election again. It returns
// only errors that a retry cannot fix. Without a lease, Run leads once. It must be called only once.
func (e *Engine) Run(ctx context.Context) error {
	if e.opts.Lease == nil {
		return e.current.Load().run(ctx)
	}
	for {
		term, err := e.standBy(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return err
		}
		if err := e.lead(ctx, term); err != nil || ctx.Err() != nil {
			return err
		}
		delay := rejoinDelay
		if e.upgradeFailure.Load() != nil {
			delay = upgradeRetryDelay
		}
		if err := retry.Sleep(ctx, delay); err != nil {
			return nil
		}
	}
}

const (
	// rejoinDelay is how long a former leader waits before it stands for election again, so that another
	// goes first.
	rejoinDelay = 200 * time.Millisecond
	// retryDelay is the delay after an error of the journal or the lease.
	retryDelay = time.Second
	// releaseTimeout bounds the release of the lease. After that, the lease expires by itself.
	releaseTimeout = 3 * time.Second
)

// standBy follows the journal until this scheduler is elected.
func (e *Engine) standBy(ctx context.Context) (lease.Term, error) {
	follower, ok := e.opts.Journal.(journal.Follower)
	if !ok {
		return e.acquire(ctx)
	}
	if notify := e.opts.OnStandby; notify != nil {
		notify(true)
		defer notify(false)
	}
	var term lease.Term
	group, groupCtx := errgroup.WithContext(ctx)
	followCtx, stop := context.WithCancel(groupCtx)
	defer stop()
	loaded := make(chan struct{})
	group.Go(func() error { return e.follow(followCtx, follower, sync.OnceFunc(func() { close(loaded) })) })
	group.Go(func() (err error) {
		defer stop()
		select { // a leader that is not up to date would keep others waiting
		case <-loaded:
		case <-groupCtx.Done():
			return groupCtx.Err()
		}
		group.Go(func() error { e.preloadLoop(followCtx); return nil })
		group.Go(func() error { e.watchPeerRefusal(followCtx); return nil })
		if e.opts.BeforeElection != nil {
			e.opts.BeforeElection(groupCtx)
		}
		term, err = e.acquire(groupCtx)
		return err
	})
	err := group.Wait()
	if err != nil && term != nil {
		e.release(ctx, term)
	}
	return term, err
}

// follow keeps the replica up to date with the journal until ctx ends.
func (e *Engine) follow(ctx context.Context, follower journal.Follower, loaded func()) error {
	for limiter := (logLimiter{}); ; {
		err := follower.Follow(ctx, &reader{e.replica, loaded})
		switch {
		case ctx.Err() != nil:
			return nil
		case isPermanent(err):
			return fmt.Errorf("follow the journal: %w", err)
		case errors.Is(err, journal.ErrBehind):
			e.log.Info("standby fell behind; reloading the journal", "index", e.View().Index)
			continue
		}
		if limiter.shouldLog(err) {
			e.log.Warn("cannot follow the journal; reads may be stale", "index", e.View().Index, "error", err)
		}
		if retry.Sleep(ctx, retryDelay) != nil {
			return nil
		}
	}
}

// reader is a replica that calls loaded once it has read the journal.
type reader struct {
	*replica
	loaded func()
}

// Reached implements journal.Reader.
func (r *reader) Reached(index uint64) error {
	if !r.e.View().Loaded { // a standby that reports itself as ready must be able to take over quickly
		r.e.updatePreload(context.Background(), r.loading)
		if notify := r.e.opts.OnPreloaded; notify != nil {
			notify()
		}
	}
	err := r.replica.Reached(index)
	if err == nil {
		r.loaded()
	}
	return err
}

// acquire waits for the lease, retrying after transient errors.
func (e *Engine) acquire(ctx context.Context) (lease.Term, error) {
	for limiter := (logLimiter{}); ; {
		term, err := e.opts.Lease.Acquire(ctx)
		switch {
		case err == nil:
			return term, nil
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case isPermanent(err):
			return nil, fmt.Errorf("stand for election: %w", err)
		}
		if limiter.shouldLog(err) {
			e.log.Warn("cannot join the leader election", "error", err)
		}
		if err := retry.Sleep(ctx, retryDelay); err != nil {
			return nil, err
		}
	}
}

// lead leads for one term. It returns only errors that end the scheduler.
func (e *Engine) lead(ctx context.Context, term lease.Term) error {
	l := newLeadership(e, term)
	e.current.Store(l)
	e.log.Info("elected leader")
	err := l.run(ctx)
	e.current.Store(nil)
	if !errors.Is(err, errLeaseLost) {
		e.release(ctx, term)
	}
	close(l.released)
	resigned := errors.Is(err, errResigned)
	switch {
	case ctx.Err() != nil && (err == nil || resigned):
		e.log.Info("handed over leadership; shutting down")
	case resigned:
		e.log.Info("handed over leadership; standing by", "reason", err)
	case e.isFatal(err):
		return err
	case ctx.Err() != nil:
		e.log.Warn("lost leadership while shutting down; discarding unwritten changes",
			"reason", err, "epoch", l.position.Epoch, "index", e.View().Index)
	default:
		e.log.Warn("lost leadership; discarding unwritten changes and rejoining the election",
			"reason", err, "epoch", l.position.Epoch, "index", e.View().Index)
	}
	return nil
}

// isFatal reports whether the next leadership would fail with the same error.
func (e *Engine) isFatal(err error) bool {
	if errors.Is(err, errEntryUnknown) {
		return false
	}
	// Without a standby, the storage is local to this machine, so report its errors immediately.
	return !e.Standby() || isPermanent(err)
}

func (e *Engine) release(ctx context.Context, term lease.Term) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if err := term.Release(ctx); err != nil {
		e.log.Warn("cannot release the lease; the next leader must wait until it expires", "error", err)
	}
}

// isPermanent reports whether an error would persist after a retry.
func isPermanent(err error) bool {
	var corrupt *journal.CorruptError
	var newer *journal.LayoutError
	var unreadable *unreadableError
	var driver *driverError
	var failed *failure // one that the leadership could not recover from
	return errors.As(err, &corrupt) || errors.As(err, &newer) || errors.As(err, &unreadable) ||
		errors.As(err, &driver) || errors.As(err, &failed) ||
		errors.Is(err, journal.ErrRejected) || errors.Is(err, journal.ErrClosed)
}

// StepDown ends this scheduler's leadership and returns when another can lead. This scheduler then stands
// by. Without a leadership, it fails with ErrUnavailable.
func (e *Engine) StepDown(ctx context.Context) error {
	l := e.current.Load()
	if l == nil {
		return fmt.Errorf("%w: it does not lead%s", ErrUnavailable, e.leaderHint())
	}
	if !e.Standby() {
		return ErrNoStandby
	}
	if e.opts.BeforeStepDown != nil {
		e.opts.BeforeStepDown(ctx)
	}
	l.resign()
	select {
	case <-l.released:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// ErrNoStandby means that no other scheduler can lead.
var ErrNoStandby = errors.New("no other scheduler can lead: the journal is kept on this machine alone")

// Leads reports whether this scheduler leads and holds a valid lease, so that no other can lead. A
// scheduler that is cut off from the others does not know who leads.
func (e *Engine) Leads() bool {
	l := e.current.Load()
	return l != nil && e.View().Leads && l.isInTerm(0)
}

// Leader returns the address of the leading scheduler, or "" if there is none or it is unknown. It may be
// this scheduler's own before View reports that it leads.
func (e *Engine) Leader() string {
	if e.Leads() {
		return e.opts.Elected.Address
	}
	if e.opts.Lease == nil || e.olderJournal() != nil {
		return ""
	}
	return e.opts.Lease.Leader()
}

// AwaitLeader waits until a scheduler other than the one at address prev leads. This scheduler counts as leader once
// View.Leads is set.
func (e *Engine) AwaitLeader(ctx context.Context, prev string) error {
	for {
		_, members := e.members()
		view := e.viewChanged()
		switch leader := e.Leader(); {
		case leader == e.opts.Elected.Address && e.View().Leads,
			leader != e.opts.Elected.Address && leader != "" && leader != prev:
			return nil
		case leader != e.opts.Elected.Address:
			view = nil // the view changes with each entry, which says nothing about the leader
		}
		select {
		case <-members:
		case <-view:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Standby reports whether another scheduler can take over from this one.
func (e *Engine) Standby() bool {
	_, follows := e.opts.Journal.(journal.Follower)
	return follows && e.opts.Lease != nil
}

// Status describes a scheduler's role in the cluster.
type Status struct {
	Leads bool
	// Address is this scheduler's own. Leader is that of the leading scheduler, or "" if there is none or
	// it is unknown.
	Address, Leader string
	// Stalled is the reason why writes are impossible now; "" if they are possible.
	Stalled string
	// Problem is the reason why the leader is unknown; "" if it is known or there is none.
	Problem string
	// OlderJournal is set while the elected scheduler refuses to lead. Leader is "" then.
	OlderJournal *api.OlderJournal
	// Schedulers lists all live schedulers: the leader first, and those that do not stand for election
	// last. It is nil while the lease does not know them.
	Schedulers []lease.Member
}

// Status returns the status of this scheduler.
func (e *Engine) Status() Status {
	s := Status{Leads: e.Leads(), Address: e.opts.Elected.Address, Leader: e.Leader()}
	if l := e.current.Load(); l != nil {
		s.Stalled = l.stall.reason()
		if s.Stalled == "" && e.View().Leads && !s.Leads {
			s.Stalled = leaseNotRenewed
		}
	}
	if failure := e.upgradeFailure.Load(); failure != nil && s.Leader == "" {
		s.Stalled = *failure
	}
	s.OlderJournal = e.olderJournal()
	s.Schedulers, _ = e.members()
	if p, ok := e.opts.Lease.(interface{ Problem() string }); ok && s.Leader == "" {
		s.Problem = p.Problem()
	}
	return s
}
