package engine

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// errReload means that the core requested to be reloaded.
var errReload = errors.New("reload the core")

const (
	// maxUnexplained is how many failures in a row may have neither an owner nor a request to blame, before the
	// scheduler gives up. They are in a row unless a core has run for unexplainedWindow in between.
	maxUnexplained    = 5
	unexplainedWindow = time.Minute
	// unexplainedDelay is the delay before the reload after such a failure.
	unexplainedDelay = 200 * time.Millisecond
)

// supervise runs one core after the other until the leadership ends. When one fails, it quarantines the cause and
// loads the next from the durable state. The lease and the epoch stay.
func (l *leadership) supervise(ctx context.Context, w *writer) error {
	if err := l.migrate(ctx, w); err != nil {
		return err
	}
	if err := l.quarantineSuspect(ctx, w); err != nil {
		return err
	}
	for reloaded, unexplained := false, 0; ; reloaded = l.e.View().Leads {
		err := l.runCore(ctx, w, reloaded)
		if l.e.now().Sub(l.began) > unexplainedWindow {
			unexplained = 0
		}
		var f *failure
		switch {
		case errors.As(err, &f):
			explained, err := l.containFailure(ctx, w, f)
			if err != nil {
				return err
			}
			if !explained {
				unexplained++
			}
			if l.watchdog.isStuck() || unexplained >= maxUnexplained {
				return f // only the end of the process stops a goroutine
			}
			if !explained && retry.Sleep(ctx, unexplainedDelay) != nil {
				return ctx.Err()
			}
		case !errors.Is(err, errReload):
			l.clearSuspect(ctx, w, err)
			return err
		}
		l.reconnect(ctx, w)
	}
}

// runCore loads a core and runs it until it fails, requests a reload, or ctx ends. Its decisions before a failure are
// durable when runCore returns.
func (l *leadership) runCore(ctx context.Context, w *writer, reloaded bool) error {
	l.steps.reset(l.position.Index - 1)
	elected := l.e.opts.Elected
	elected.Reloaded = reloaded
	if l.e.opts.Trust != nil {
		elected.Trust = l.e.opts.Trust()
	}
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return w.run(groupCtx) })
	group.Go(func() error { return l.deliverHistories(groupCtx) })
	loopDone := make(chan struct{})
	go func() { // not in group, since it may never return
		defer close(loopDone)
		err := l.load(w)
		if err == nil {
			err = l.loop(groupCtx, w, stepInputs{events: []core.Input{elected}})
		}
		out := effects{end: err}
		if f := (*failure)(nil); errors.As(err, &f) {
			out.waiters = f.waiters
		}
		w.push(out)
	}()
	err := group.Wait()
	for !l.watchdog.isStuck() {
		select {
		case <-loopDone:
			return err
		case <-time.After(watchdogInterval):
		}
	}
	return err
}

// containFailure discards the step that failed and all later ones, quarantines the owner, and rejects the request that
// is to blame. The other requests are retried. explained is false if nothing could be done about the cause.
func (l *leadership) containFailure(ctx context.Context, w *writer, f *failure) (explained bool, err error) {
	e := l.e
	e.Stats.Failures.Add(1)
	owner := f.owner(e.View())
	q, canQuarantine := e.View().quarantineOf(owner, f.reason())
	e.log.Error("core failed; discarding the step and reloading", "error", f.cause, "activity", f.work.Activity,
		"kind", owner.Kind, "name", owner.Name, "quarantined", canQuarantine, "stack", string(f.stack))
	var quarantine *core.Quarantine
	rejection := &FailedError{}
	if canQuarantine {
		quarantine, rejection.Quarantined = &q, owner
	}
	if err := l.writeQuarantine(ctx, w, quarantine); err != nil {
		return false, err
	}
	discarded := w.take()
	failed := discarded[0]
	requests := slices.DeleteFunc(slices.Clone(failed.waiters), func(a *waiter) bool { return a == nil })
	for i, a := range failed.waiters {
		switch {
		case a == nil:
		case a.request.ID == f.work.Request, !canQuarantine && len(requests) == 1:
			if tooBig := (*TooBigError)(nil); errors.As(f.cause, &tooBig) {
				a.reply(core.Result{}, tooBig)
			} else {
				a.reply(core.Result{}, rejection)
			}
			failed.waiters[i] = nil
		default:
			a.isolated = !canQuarantine && f.work.Request == 0
		}
	}
	l.requeue(discarded)
	return canQuarantine || len(requests) > 0, nil
}

// requeue puts the requests of discarded steps at the front of the backlog.
func (l *leadership) requeue(discarded []effects) {
	var waiters []*waiter
	for _, out := range discarded {
		for _, a := range out.waiters {
			if a != nil {
				waiters = append(waiters, a)
			}
		}
	}
	l.backlog.waiting = append(waiters, l.backlog.waiting...)
}

// writeQuarantine makes a quarantine durable, if q is not nil, and deletes the suspect record. The writer must not
// be running.
func (l *leadership) writeQuarantine(ctx context.Context, w *writer, q *core.Quarantine) error {
	var ready core.Ready
	if l.e.View().suspect() != nil {
		ready.Writes = append(ready.Writes, core.Write{Key: record.KeySuspect})
	}
	if q != nil {
		rec, event := q.Record(l.e.now().UnixMilli())
		ready.Writes, ready.Events = append(ready.Writes, core.Write{Key: q.Key(), Record: rec}), []*record.Event{event}
	}
	return w.writeNow(ctx, ready)
}

// writeNow makes writes and events of the engine itself durable. The writer must not be running.
func (w *writer) writeNow(ctx context.Context, ready core.Ready) error {
	batch := []effects{{ready: ready}}
	entry, f := w.buildEntry(batch)
	if f != nil {
		return f
	}
	graceCtx, cancel := withGracePeriod(ctx, finalWriteGrace)
	defer cancel()
	return w.commit(ctx, graceCtx, entry, batch)
}

// quarantineSuspect quarantines the owner that the last leader was working for when it died in a slow step.
func (l *leadership) quarantineSuspect(ctx context.Context, w *writer) error {
	v := l.e.View()
	s := v.suspect()
	if s == nil {
		return nil
	}
	q, ok := v.quarantineOf(core.OwnerOf(s), s.Reason)
	if !ok {
		return l.writeQuarantine(ctx, w, nil)
	}
	l.e.log.Error("the last leader died in a step; quarantining what it worked on", "kind", s.Kind, "name", s.Name)
	return l.writeQuarantine(ctx, w, &q)
}

// clearSuspect deletes the suspect record of a step that has returned, when the leadership ends for another reason.
func (l *leadership) clearSuspect(ctx context.Context, w *writer, cause error) {
	if !errors.Is(cause, context.Canceled) || l.watchdog.isStuck() || l.e.View().suspect() == nil {
		return
	}
	if err := l.writeQuarantine(ctx, w, nil); err != nil {
		l.e.log.Warn("cannot delete the record of a slow step; the next leader will quarantine its job", "error", err)
	}
}

// reconnect prepares for the next core. Offers and everything else that core does not make durable come with a
// new subscription, as for a new leader, so it drops the events that were meant for the last core.
func (l *leadership) reconnect(ctx context.Context, w *writer) {
	l.began = l.e.now()
	l.conn.flush()
	l.conn.close()
	l.requeue(w.take())
	for range len(l.inbox.events) {
		<-l.inbox.events
	}
	for range len(l.inbox.requests) {
		l.backlog.waiting = append(l.backlog.waiting, <-l.inbox.requests)
	}
	l.e.changeView(func(v *View) { v.reloads++ })
	l.conn = l.connect(ctx)
}
