package httpapi

import (
	"context"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// openStreams tracks long-lived responses to callers with Perigee's own tokens. While there are any, a single goroutine
// checks after each change of the state that the tokens are still valid.
type openStreams struct {
	ctx       context.Context
	scheduler Scheduler

	work sync.WaitGroup
	mu   sync.Mutex
	open map[string]map[*openStream]bool // by the caller's ID
	stop context.CancelFunc              // stops the goroutine; nil if it does not run
}

func newOpenStreams(ctx context.Context, s Scheduler) *openStreams {
	return &openStreams{ctx: ctx, scheduler: s, open: map[string]map[*openStream]bool{}}
}

type openStream struct {
	*caller
	cancel context.CancelCauseFunc
}

func (o *openStreams) add(entry *openStream) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.open[entry.ID] == nil {
		o.open[entry.ID] = map[*openStream]bool{}
	}
	o.open[entry.ID][entry] = true
	o.cancelInvalid(o.scheduler.View()) // it may have been revoked since the request was authorized
	if o.stop == nil {
		ctx, stop := context.WithCancel(o.ctx)
		o.stop = stop
		o.work.Go(func() { o.watch(ctx) })
	}
}

func (o *openStreams) remove(entry *openStream) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.open[entry.ID], entry)
	if len(o.open[entry.ID]) == 0 {
		delete(o.open, entry.ID)
	}
	if len(o.open) == 0 && o.stop != nil {
		o.stop()
		o.stop = nil
	}
}

// watch ends the streams of revoked tokens until ctx ends.
func (o *openStreams) watch(ctx context.Context) {
	for v := o.scheduler.View(); ctx.Err() == nil; _ = nextView(ctx, o.scheduler, &v, minPollInterval) {
		o.mu.Lock()
		o.cancelInvalid(v)
		o.mu.Unlock()
	}
}

// cancelInvalid ends the streams whose tokens are no longer valid. The caller holds mu.
func (o *openStreams) cancelInvalid(v *engine.View) {
	if !v.Loaded {
		return
	}
	for _, all := range o.open {
		for entry := range all {
			if p := entry.checkToken(v); p != nil {
				entry.cancel(p)
			}
		}
	}
}

// checkToken returns why the stream's token is no longer valid, or nil.
func (s *openStream) checkToken(v *engine.View) *problem {
	if s.task != nil {
		return checkTaskToken(v, s.task, s.Grants)
	}
	switch t := v.Token(s.ID); {
	case t == nil:
		return errInvalidToken()
	case t.RevokedAt != 0:
		return errTokenRevoked(t)
	}
	return nil
}

// streamUseInterval is how often an open stream counts as a use of its token.
const streamUseInterval = 10 * time.Minute

// uses returns a use for each token that has an open stream and no recent recorded use.
func (o *openStreams) uses(v *engine.View) (all []core.TokenUse) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	for id, open := range o.open {
		t := v.Token(id)
		if t == nil {
			continue
		}
		if ago := now.Sub(time.UnixMilli(t.LastUsedAt)); ago >= 0 && ago < streamUseInterval {
			continue
		}
		for entry := range open {
			all = append(all, core.TokenUse{ID: id, From: entry.from, At: now.UnixMilli()})
			break
		}
	}
	return all
}

// minPollInterval is the shortest interval between two checks of a state that changes often.
const minPollInterval = 50 * time.Millisecond

// nextView waits for at least minInterval and until the state has changed, and stores the new view in v.
func nextView(ctx context.Context, s Scheduler, v **engine.View, minInterval time.Duration) error {
	if retry.Sleep(ctx, minInterval) != nil {
		*v = s.View()
		return ctx.Err()
	}
	next, err := s.WaitIndex(ctx, (*v).Index+1)
	if next != nil {
		*v = next
	}
	return err
}
