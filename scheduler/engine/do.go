package engine

import (
	"context"
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// Do executes a user's write. It returns once the write is durable, with a view that includes it. Errors
// are *core.Error, *TooBigError, *FailedError and ErrUnavailable (nothing changed), ErrUnknownOutcome, or
// ctx's, in which case the write may still happen.
func (e *Engine) Do(ctx context.Context, r core.Request) (core.Result, *View, error) {
	l := e.current.Load()
	if l == nil || !e.View().Leads {
		return core.Result{}, nil, fmt.Errorf("%w: it does not lead%s", ErrUnavailable, e.leaderHint())
	}
	submitCtx := ctx
	if op, ok := r.Op.(core.StartRuns); ok {
		if stages := op.Stages(); stages != nil {
			submitCtx = context.WithoutCancel(ctx) // only the request frees the staged inputs
			op.Staged = l.stage(submitCtx, r.Actor, stages)
			r.Op = op
		}
	}
	w := e.newWaiter(r)
	if err := l.submit(submitCtx, w); err != nil {
		return core.Result{}, nil, err
	}
	if err := l.await(ctx, w); err != nil {
		return core.Result{}, nil, err
	}
	return w.result, e.awaitRuns(ctx, w.result), w.err
}

func (e *Engine) newWaiter(r core.Request) *waiter {
	r.ID = e.nextID.Add(1)
	return &waiter{request: r, cost: r.Cost(), done: make(chan struct{})}
}

// stage writes the inputs of a request's runs, one chunk at a time. After a failure, the request itself writes the rest
// or reports the error.
func (l *leadership) stage(ctx context.Context, actor string, stages []core.StageInputs) (staged []uint64) {
	for _, op := range stages {
		w := l.e.newWaiter(core.Request{Actor: actor, Op: op})
		if l.submit(ctx, w) != nil || l.await(ctx, w) != nil || len(w.result.Staged) == 0 {
			break
		}
		staged = append(staged, w.result.Staged...)
	}
	return staged
}

// await waits for the reply to a request.
func (l *leadership) await(ctx context.Context, w *waiter) error {
	for {
		timer := time.NewTimer(stalledWriteTimeout)
		select {
		case <-w.done:
			timer.Stop()
			return nil
		case <-l.stopped:
			timer.Stop()
			select {
			case <-w.done:
				return nil
			default: // submitted after all others were completed
				return errShuttingDown
			}
		case <-ctx.Done():
			timer.Stop()
			return ctx.Err()
		case <-timer.C:
			if l.isBlocked() {
				return ErrUnknownOutcome
			}
		}
	}
}

// awaitRuns returns a view in which the runs of a request are started or cancelled. For a large request, later steps
// do that, perhaps under another leader. They are certain to, so the request has succeeded even if ctx ends first.
func (e *Engine) awaitRuns(ctx context.Context, result core.Result) *View {
	if result.Awaited == "" && result.Cancelling == "" {
		return e.View()
	}
	v, _ := e.Await(ctx, func(v *View) bool {
		exists := v.records.Contains(result.Awaited)
		return !exists && !v.Job(result.Job).IsCancelling(result.Cancelling)
	})
	return v
}

// stalledWriteTimeout is how long a write waits while the journal cannot be written, before it fails with
// ErrUnknownOutcome.
const stalledWriteTimeout = 2 * time.Second
