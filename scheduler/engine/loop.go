package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// waiter is a request whose caller waits for the reply.
type waiter struct {
	request core.Request
	cost    int
	// isolated means that it was in a step that failed for an unknown cause, and gets a step of its own.
	isolated bool

	done   chan struct{}
	result core.Result
	err    error
}

func (w *waiter) reply(result core.Result, err error) {
	w.result, w.err = result, err
	close(w.done)
}

// loop steps the core whenever inputs arrive or a timer is due, starting with the inputs in next. It returns a
// *failure if the core fails, and errReload if the core requests a reload.
func (l *leadership) loop(ctx context.Context, w *writer, next stepInputs) error {
	observeAt := time.Time{}
	dirty := true
	wake := time.NewTimer(0)
	defer wake.Stop()
	for {
		if next.size() > 0 || l.isWakeDue() {
			if err := l.step(ctx, w, next); err != nil {
				return err
			}
			dirty = true
		}
		if now := time.Now(); dirty && !now.Before(observeAt) {
			observed, err := l.observe(w, nil)
			if err != nil {
				return err
			}
			bySize := time.Duration(len(observed.Agents)) * observeIntervalPerAgent
			interval := observeInterval
			if observed.Partial {
				interval = partialObserveInterval
			}
			observeAt = now.Add(max(interval, bySize, 20*time.Since(now)))
			dirty = observed.Partial
		}
		sleep := l.idleTime(dirty, observeAt)
		if l.backlog.isDue(w) {
			sleep = 0
		}
		wake.Reset(sleep)
		var err error
		if next, err = l.awaitInputs(ctx, w, wake.C); err != nil {
			return err
		}
	}
}

// observe publishes new observations of the cluster. waiters are those of a step that has yet to be queued.
func (l *leadership) observe(w *writer, waiters []*waiter) (observed *core.Observed, err error) {
	if f := l.watchdog.guard(w, waiters, func() { observed = l.core.Observe() }); f != nil {
		return nil, f
	}
	w.observe(observed)
	return observed, nil
}

// needsObservation reports whether readers would misread the records of a step beside older observations. The end of a
// drain goes with what other frameworks have on the machine, and a dedication with its intruders.
func needsObservation(ready *core.Ready) bool {
	for _, write := range ready.Writes {
		if strings.HasPrefix(write.Key, record.PrefixDedication) {
			return true
		}
	}
	return slices.ContainsFunc(ready.Events, func(e *record.Event) bool { return e.Type == "agent.drained" })
}

// awaitInputs waits until there may be work for a step. While a full append is queued, only a request starts one:
// events and timers would make the append longer, and every request would wait for it.
func (l *leadership) awaitInputs(ctx context.Context, w *writer, wake <-chan time.Time) (stepInputs, error) {
	for {
		events, timer, taken := l.inbox.events, wake, w.taken
		full := l.hasFullAppend(w)
		if full {
			events, timer = nil, nil
		} else if len(l.backlog.waiting) == 0 {
			taken = nil
		}
		select {
		case request := <-l.inbox.requests:
			return l.gather(w, nil, request), nil
		case chunk := <-events:
			return l.gather(w, chunk, nil), nil
		case <-timer:
		case <-taken:
			if full && l.hasFullAppend(w) {
				continue // the signal is from an earlier append
			}
		case <-ctx.Done():
			return stepInputs{}, ctx.Err()
		}
		return l.gather(w, nil, nil), nil
	}
}

const (
	// fullAppend is the number of writes that take about as long to encode and publish as a cheap request should wait,
	// even while the garbage collector takes most of the CPU time.
	fullAppend = 96
	// bulkAppend replaces it once there has been no cheap request for bulkAfter. Each append takes a round trip to the
	// storage, so small ones limit the throughput.
	bulkAppend = 1024
	bulkAfter  = time.Second
)

// hasFullAppend reports whether enough writes wait for the next append.
func (l *leadership) hasFullAppend(w *writer) bool {
	writes := w.queuedWrites()
	return writes >= bulkAppend || writes >= fullAppend && l.hadCheapRequest()
}

// hadCheapRequest reports whether a cheap request came recently, so that latency matters more than throughput.
func (l *leadership) hadCheapRequest() bool { return time.Since(l.cheapAt) < bulkAfter }

// observeInterval is the shortest interval between two updates of View.Observed, the state that is not
// durable. Each copies all agents, so it grows to a second for 10,000.
const (
	observeInterval         = 200 * time.Millisecond
	partialObserveInterval  = 50 * time.Millisecond // while explanations are missing
	observeIntervalPerAgent = 100 * time.Microsecond
)

func (l *leadership) isWakeDue() bool {
	now, behind := l.clock.now()
	return l.wake != 0 && l.wake <= now || l.instant != 0 && l.instant <= now-behind
}

// clockPollInterval is how often to read the clock when nothing is due: somebody may have set it.
const clockPollInterval = 10 * time.Second

// idleTime returns how long the loop can wait for an input.
func (l *leadership) idleTime(dirty bool, observeAt time.Time) time.Duration {
	d := clockPollInterval
	now, behind := l.clock.now()
	if l.wake != 0 {
		d = min(d, l.clock.until(l.wake))
	}
	if l.instant != 0 {
		d = min(d, time.Duration(l.instant-(now-behind))*time.Millisecond)
	}
	if dirty {
		d = min(d, time.Until(observeAt))
	}
	return max(d, 0)
}

// step calls core.Step with a batch of inputs, preceded by any clock and congestion notices, and queues its effects for
// the writer.
func (l *leadership) step(ctx context.Context, w *writer, in stepInputs) error {
	now, behind := l.clock.now()
	events := make([]core.Input, 0, in.size()+3)
	if behind != l.behind {
		l.behind = behind
		events = append(events, core.ClockBehind{By: behind})
	}
	if by := l.clock.takeLeap(); by > 0 {
		events = append(events, core.ClockJumped{By: by.Milliseconds()})
	}
	if w.queuedWrites() >= congestedWrites || l.e.opts.History != nil && l.e.opts.History.Behind() {
		events = append(events, core.Congested{})
	}
	var waiters []*waiter
	cost := 0
	for _, event := range in.events {
		if _, ok := event.(core.Request); ok {
			waiters = append(waiters, nil) // delivered, so nobody waits for the reply
		}
	}
	events = append(events, in.events...)
	for _, r := range in.requests {
		events, waiters, cost = append(events, r.request), append(waiters, r), cost+r.cost
	}
	start := time.Now()
	var ready core.Ready
	if f := l.watchdog.guard(w, waiters, func() { ready = l.core.Step(now, events) }); f != nil {
		return f
	}
	l.e.Stats.recordStep(in.size(), time.Since(start))
	l.e.Stats.recordStarted(ready.Started)
	l.wake, l.instant = ready.Wake, ready.Instant
	if ready.Empty() {
		return nil
	}
	if needsObservation(&ready) {
		if _, err := l.observe(w, waiters); err != nil {
			return err
		}
	}
	// Core replies to every request of a step, in order.
	if err := w.add(ctx, effects{ready: ready, waiters: waiters, cost: cost}); err != nil || !ready.Reload {
		return err
	}
	return errReload
}

var (
	errShuttingDown = fmt.Errorf("%w: it is shutting down", ErrUnavailable)
	errFenced       = fmt.Errorf("%w: another scheduler leads", ErrUnavailable)
	errHandedOver   = fmt.Errorf("%w: it hands over to another scheduler", ErrUnavailable)
)

// abandon fails all requests that were not written, whether the core decided them or not. Later requests
// find the leadership stopped.
func (l *leadership) abandon(w *writer, cause error) {
	err := errShuttingDown
	switch {
	case errors.Is(cause, journal.ErrFenced), errors.Is(cause, errLeaseLost):
		err = errFenced
	case errors.Is(cause, errResigned):
		err = errHandedOver
	}
	l.e.changeView(func(v *View) { v.Leads, v.Observed = false, new(core.Observed) })
	w.abandon(err)
	for _, pending := range l.backlog.waiting {
		pending.reply(core.Result{}, err)
	}
	for len(l.inbox.requests) > 0 {
		(<-l.inbox.requests).reply(core.Result{}, err)
	}
}
