package engine

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
)

// JobChanges reports which jobs have changed, for a reader that caches something for each job. It serves
// a single reader.
type JobChanges struct {
	engine *Engine
	events *Follower
	// watched holds the memos of jobs that are also watched for changes without an event. A job's memo is replaced with
	// every change.
	watched map[string]*atomic.Value
}

// JobChanges returns a JobChanges that reports changes from now on.
func (e *Engine) JobChanges() *JobChanges {
	return &JobChanges{engine: e, watched: map[string]*atomic.Value{}}
}

// SetWatched sets whether to also report changes of a job that have no event, or whose event is no longer retained.
func (c *JobChanges) SetWatched(job string, watch bool) {
	if !watch {
		delete(c.watched, job)
	} else if _, ok := c.watched[job]; !ok {
		c.watched[job] = nil // reported immediately: it may have changed since the reader last checked
	}
}

// Next waits until jobs have changed since the last call, and returns their keys; the view includes the
// changes by then. If all is true, any job may have changed: this is so for the first call, and for a
// reader that fell too far behind. Next fails when ctx ends.
func (c *JobChanges) Next(ctx context.Context) (jobs []string, all bool, err error) {
	if c.events == nil {
		return c.resync(ctx)
	}
	for {
		changed := c.engine.viewChanged()
		events, more, err := c.events.log.since(c.events.at, 1000)
		if _, ok := errors.AsType[*GoneError](err); ok {
			return c.resync(ctx)
		}
		if err != nil {
			return nil, false, err
		}
		if jobs := append(c.consume(events), c.changedWatched()...); len(jobs) > 0 {
			slices.Sort(jobs)
			return slices.Compact(jobs), false, nil
		}
		if len(events) > 0 {
			continue
		}
		if len(c.watched) == 0 {
			changed = nil
		}
		select {
		case <-more:
		case <-changed:
		case <-ctx.Done():
			return nil, false, ctx.Err()
		}
	}
}

// consume returns the jobs of events and moves the follower past them.
func (c *JobChanges) consume(events []Published) (jobs []string) {
	for _, e := range events {
		c.events.at = e.ID
		if e.Event.Job != "" {
			jobs = append(jobs, e.Event.Job)
		}
	}
	return jobs
}

// changedWatched returns the watched jobs whose memos have changed.
func (c *JobChanges) changedWatched() (jobs []string) {
	v := c.engine.View()
	for job, prev := range c.watched {
		if cur := v.Memo(job); prev == nil || cur != prev {
			jobs = append(jobs, job)
			c.watched[job] = cur
		}
	}
	return jobs
}

func (c *JobChanges) resync(ctx context.Context) ([]string, bool, error) {
	if _, err := c.engine.Await(ctx, func(v *View) bool { return v.Loaded || v.Leads }); err != nil {
		return nil, false, err
	}
	var err error
	c.events, err = c.engine.Follow("")
	return nil, true, err
}

// LeaderContext waits until this scheduler leads. The context that it returns ends when the leadership or ctx ends, or
// when the caller calls cancel, which it must.
func (e *Engine) LeaderContext(
	ctx context.Context,
) (runCtx context.Context, cancel context.CancelFunc, v *View, err error) {
	return e.leaderContext(ctx, false)
}

// CoreContext is like LeaderContext, but its context also ends when the leader reloads its core. It is for callers that
// deliver inputs which core does not make durable: they have to resend them.
func (e *Engine) CoreContext(ctx context.Context) (context.Context, context.CancelFunc, *View, error) {
	return e.leaderContext(ctx, true)
}

func (e *Engine) leaderContext(
	ctx context.Context, untilReload bool,
) (context.Context, context.CancelFunc, *View, error) {
	v, err := e.Await(ctx, func(v *View) bool { return v.Leads && v.Cluster() != nil })
	if err = errors.Join(err, ctx.Err()); err != nil {
		return nil, nil, nil, err
	}
	runCtx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		_, _ = e.Await(runCtx, func(cur *View) bool {
			return !cur.Leads || cur.Epoch != v.Epoch || untilReload && cur.reloads != v.reloads
		})
	}()
	return runCtx, cancel, v, nil
}
