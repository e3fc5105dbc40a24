package repository

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/config"
)

// waitPollInterval is the time between checks while a commit waits for other deploys.
const waitPollInterval = 5 * time.Second

// follower polls one repository. Its checks never overlap.
type follower struct {
	*Runner
	config.Repository
	ctx           context.Context
	cancel        context.CancelFunc
	ended         chan struct{}           // closed after the last check
	requests      chan chan struct{}      // requests for a check; each channel is closed when its check ends
	pushed        chan struct{}           // has a token after a push
	checkedAt     atomic.Int64            // Unix ms
	lastOutcome   atomic.Pointer[outcome] // of the last check; nil before the first
	fetchFailures int                     // consecutive checks that failed to get a commit
	quarantined   atomic.Bool             // at the last check
	awaitsRename  bool                    // a rename waits for a deploy group or a run
	safeCommit    string                  // ID of the commit that the last completed check has read
}

func newFollower(ctx context.Context, r *Runner, s config.Repository) *follower {
	runCtx, cancel := context.WithCancel(ctx)
	return &follower{
		Runner:     r,
		Repository: s,
		ctx:        runCtx,
		cancel:     cancel,
		ended:      make(chan struct{}),
		requests:   make(chan chan struct{}),
		pushed:     make(chan struct{}, 1),
	}
}

func (f *follower) run() {
	defer close(f.ended)
	next := time.NewTimer(0)
	defer next.Stop()
	for {
		var done chan struct{}
		select {
		case <-f.ctx.Done():
			return
		case done = <-f.requests:
		case <-f.pushed:
		case <-next.C:
		}
		select {
		case f.sem <- struct{}{}:
		case <-f.ctx.Done():
			return
		}
		f.check(f.ctx)
		<-f.sem
		f.checkedAt.Store(time.Now().UnixMilli())
		if done != nil {
			close(done)
		}
		delay := f.Every.Std()
		if last := f.lastOutcome.Load(); f.awaitsRename || last != nil && last.waits {
			delay = min(delay, waitPollInterval)
		}
		next.Reset(delay)
	}
}

// trigger schedules a check without waiting for it.
func (f *follower) trigger() {
	select {
	case f.pushed <- struct{}{}:
	default: // a check is already pending
	}
}
