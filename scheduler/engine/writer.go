package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// effects is the Ready of one step, with the waiters for its replies.
type effects struct {
	ready   core.Ready
	waiters []*waiter // by index of ready.Replies; nil once replied to
	cost    int       // of its requests
	// end, if not nil, stops the writer with this error once all earlier effects are durable. There is no Ready then,
	// and waiters has the requests of the step that failed.
	end error
}

// writer makes the loop's decisions durable and then publishes them, in order. The next batch gathers
// during an append.
type writer struct {
	l *leadership
	e *Engine

	encoder encoder

	mu         sync.Mutex
	queue      []effects
	writes     int           // in queue
	cost       int           // of the requests in queue
	unresolved bool          // the outcome of an append is unknown
	notEmpty   chan struct{} // signaled while the queue is not empty
	notFull    chan struct{} // signaled when the queue may have capacity again
	taken      chan struct{} // signaled when the queue was emptied
}

// maxQueuedWrites bounds the writes that are decided but not yet durable.
const maxQueuedWrites = 32 * 1024

func newWriter(l *leadership) *writer {
	return &writer{l: l, e: l.e, notEmpty: make(chan struct{}, 1), notFull: make(chan struct{}, 1),
		taken: make(chan struct{}, 1)}
}

// add queues effects. It blocks while the queue is full, or while the outcome of an append is unknown, so
// that the loop decides nothing more. If ctx ends first, the effects are queued all the same, so that
// whoever stopped the writer finds their waiters.
func (w *writer) add(ctx context.Context, out effects) error {
	for !w.tryAdd(out) {
		select {
		case <-w.notFull:
		case <-ctx.Done():
			w.push(out)
			return ctx.Err()
		}
	}
	return nil
}

func (w *writer) tryAdd(out effects) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.unresolved {
		out.fail(ErrUnknownOutcome) // written once the outcome is known
		return false
	}
	if w.writes >= maxQueuedWrites && len(w.queue) > 0 {
		return false
	}
	w.enqueue(out)
	return true
}

// push queues effects even if the queue is full.
func (w *writer) push(out effects) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.enqueue(out)
}

func (w *writer) enqueue(out effects) {
	w.queue = append(w.queue, out)
	w.writes += len(out.ready.Writes)
	w.cost += out.cost
	signal(w.notEmpty)
}

// queuedCost returns the cost of the requests that are decided, and wait for the next append.
func (w *writer) queuedCost() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cost
}

// congestedWrites is the number of queued writes from which core holds back large work: about one step of it.
const congestedWrites = 250

// queuedWrites returns the number of writes that wait for the next append.
func (w *writer) queuedWrites() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.writes
}

// putBack returns effects that were taken but not written to the front of the queue.
func (w *writer) putBack(batch []effects) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue = slices.Concat(batch, w.queue)
}

// stall blocks or unblocks the loop. It fails the waiters for queued effects immediately, because the storage may be
// unavailable for long.
func (w *writer) stall(unresolved bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unresolved = unresolved
	if !unresolved {
		signal(w.notFull)
		return
	}
	for _, out := range w.queue {
		out.fail(ErrUnknownOutcome)
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (w *writer) take() []effects {
	w.mu.Lock()
	defer w.mu.Unlock()
	batch := w.queue
	w.queue, w.writes, w.cost = nil, 0, 0
	signal(w.taken)
	signal(w.notFull)
	return batch
}

// finalWriteGrace is how long a write in progress may take to become durable after its leadership ended.
const finalWriteGrace = 2 * time.Second

// run writes queued effects until ctx ends, and then finishes the current write. It stops before a step that
// failed or cannot be written, which stays first in the queue.
func (w *writer) run(ctx context.Context) error {
	graceCtx, cancel := withGracePeriod(ctx, finalWriteGrace)
	defer cancel()
	for {
		select {
		case <-w.notEmpty:
		case <-ctx.Done():
			return ctx.Err()
		}
		if ctx.Err() != nil {
			return ctx.Err() // abandon fails the queued effects
		}
		all := w.take()
		entry, n, end := w.encode(all)
		w.putBack(all[n:])
		if err := w.commit(ctx, graceCtx, entry, all[:n]); err != nil {
			for _, out := range all[:n] {
				out.fail(waiterError(err))
			}
			return err
		}
		if end != nil {
			return end
		}
	}
}

// withGracePeriod returns a context that ends d after ctx, or together with ctx if the lease ended.
func withGracePeriod(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	out, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		if errors.Is(context.Cause(ctx), errLeaseLost) {
			cancel()
			return
		}
		timer := time.AfterFunc(d, cancel)
		context.AfterFunc(out, func() { timer.Stop() })
	})
	return out, func() { stop(); cancel() }
}

// abandon fails the waiters for effects that were never written. Nothing may be added afterwards.
func (w *writer) abandon(err error) {
	for _, out := range w.take() {
		out.fail(err)
	}
}

func (out effects) fail(err error) {
	for i, a := range out.waiters {
		if a != nil {
			a.reply(core.Result{}, err)
			out.waiters[i] = nil
		}
	}
}

func waiterError(err error) error {
	switch {
	case errors.Is(err, journal.ErrFenced):
		return errFenced
	case errors.Is(err, journal.ErrUnknown), errors.Is(err, context.Canceled):
		return ErrUnknownOutcome
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}

// commit writes a batch as one group and releases its effects. It makes calls only while the lease
// guarantees that no other scheduler leads. A successful write proves that too, but perhaps for a time
// long past.
func (w *writer) commit(ctx, graceCtx context.Context, entry *record.Entry, batch []effects) error {
	if entry != nil {
		group, leaderships, err := w.l.split(entry, batch)
		if err != nil {
			return fmt.Errorf("split entry %d: %w", entry.Index, err)
		}
		if err := w.appendGroup(ctx, graceCtx, group, batch); err != nil {
			return err
		}
		w.publish(group, batch, leaderships)
	}
	if !w.mayCall(batch) {
		w.sendReplies(batch)
		if err := w.awaitTerm(ctx); err != nil {
			return err
		}
	}
	for _, out := range batch {
		w.e.Stats.recordCalls(out.ready.Calls)
		if len(out.ready.Calls) > 0 {
			w.l.caller.Perform(out.ready.Calls)
		}
	}
	w.sendReplies(batch)
	w.sendRequests(batch)
	return nil
}

// sendRequests sends requests to gates and load balancers, now that their causes are durable.
func (w *writer) sendRequests(batch []effects) {
	for _, out := range batch {
		if w.e.opts.QueryGates != nil && len(out.ready.GateQueries) > 0 {
			w.e.opts.QueryGates(out.ready.GateQueries)
		}
		if w.e.opts.Balance != nil && len(out.ready.Upstreams) > 0 {
			w.e.opts.Balance(out.ready.Upstreams)
		}
		if len(out.ready.Preflights) > 0 {
			w.e.opts.Preflight(out.ready.Preflights)
		}
	}
}

func (w *writer) sendReplies(batch []effects) {
	for _, out := range batch {
		for i, r := range out.ready.Replies {
			if a := out.waiters[i]; a != nil {
				a.reply(r.Result, errorOf(r))
				out.waiters[i] = nil
			}
		}
	}
}

func errorOf(r core.Reply) error {
	if r.Err == nil {
		return nil
	}
	return r.Err
}

// resolveInterval is the interval between queries for an unknown outcome.
const resolveInterval = 500 * time.Millisecond

// appendGroup makes a group durable. While the outcome is unknown, the loop decides nothing more, and the waiters get
// ErrUnknownOutcome.
func (w *writer) appendGroup(ctx, graceCtx context.Context, group []*record.Entry, batch []effects) error {
	e, l, entry := w.e, w.l, group[0]
	start := time.Now()
	err := e.opts.Journal.Append(graceCtx, group)
	if errors.Is(err, journal.ErrUnknown) {
		for _, out := range batch {
			out.fail(ErrUnknownOutcome)
		}
		l.stall.begin(stallReason(err))
		w.stall(true)
		err = w.resolve(ctx, entry.Index, err)
		w.stall(false)
		l.stall.end()
	}
	if err != nil {
		return fmt.Errorf("append entry %d: %w", entry.Index, err)
	}
	e.Stats.recordAppend(len(batch), time.Since(start))
	l.position.Index += uint64(len(group))
	if step := lastStep(batch); step != 0 {
		l.steps.add(l.position.Index-1, step)
	}
	signal(l.compactions)
	return nil
}

// lastStep returns the number of a batch's last step, or 0 if it has only writes of the engine itself.
func lastStep(batch []effects) (step uint64) {
	for i := range batch {
		step = max(step, batch[i].ready.Step)
	}
	return step
}

// resolve queries the outcome of an append until it is known.
func (w *writer) resolve(ctx context.Context, index uint64, err error) error {
	var limiter logLimiter
	for began := time.Now(); ; {
		if !errors.Is(err, journal.ErrUnknown) {
			if err == nil {
				w.e.log.Info("journal write confirmed", "index", index,
					"took", time.Since(began).Round(time.Millisecond))
			}
			return err
		}
		w.l.stall.setReason(stallReason(err))
		if limiter.shouldLog(err) {
			w.e.log.Error("journal write unconfirmed; checking its outcome", "index", index, "error", err)
		}
		w.e.Stats.unknown.Add(1)
		if retry.Sleep(ctx, resolveInterval) != nil {
			return ctx.Err()
		}
		err = w.e.opts.Journal.Resolve(ctx)
	}
}

// leasePollInterval is how often to check a lease that was not renewed in time.
const leasePollInterval = 50 * time.Millisecond

// mayCall reports whether a batch's calls may be made now. It is true if there are none.
func (w *writer) mayCall(batch []effects) bool {
	for _, out := range batch {
		if len(out.ready.Calls) > 0 {
			return w.isInTerm()
		}
	}
	return true
}

func (w *writer) isInTerm() bool { return w.l.isInTerm(0) }

// awaitTerm waits while another scheduler may have been elected. If the lease is renewed after all, calls
// continue.
func (w *writer) awaitTerm(ctx context.Context) error {
	w.e.log.Warn("cannot renew the lease; suspending calls to Mesos because another scheduler may lead")
	w.l.stall.begin(leaseNotRenewed)
	defer w.l.stall.end()
	for !w.isInTerm() {
		if retry.Sleep(ctx, leasePollInterval) != nil {
			return ctx.Err()
		}
	}
	w.e.log.Info("lease renewed; resuming calls to Mesos")
	return nil
}

// publish publishes a durable batch: the view, then its events. leaderships is nil if it is unchanged.
func (w *writer) publish(group []*record.Entry, batch []effects, leaderships *record.Leaderships) {
	e := w.e
	var incarnation string
	e.publishMu.Lock()
	e.changeView(func(v *View) {
		for _, out := range batch {
			for _, wr := range out.ready.Writes {
				v.put(wr.Key, wr.Record)
			}
		}
		if leaderships != nil {
			v.put(record.KeyLeaderships, leaderships)
		}
		v.Index, v.Epoch = w.l.position.Index-1, w.l.position.Epoch
		v.Leads = v.Leads || lastStep(batch) != 0
		incarnation = v.Cluster().GetIncarnation()
	})
	e.replica.index = w.l.position.Index - 1
	e.events.load(incarnation, EventID{}, nil, 0)
	events := assignEventIDs(incarnation, group, batch)
	e.Stats.recordEvents(events)
	e.events.publish(events, w.l.position.Index-1)
	e.publishMu.Unlock()
	if e.opts.History != nil || e.opts.OnDurable != nil {
		e.recordDurable(Durable{Incarnation: incarnation, Index: w.l.position.Index - 1,
			Finished: finishedOf(group, batch), Events: events}, e.View())
	}
}

// finishedOf returns the records that ended in a batch, each in its last version, plus the records that its entries
// carry only for the history.
func finishedOf(group []*record.Entry, batch []effects) []record.Message {
	var changes []change
	index := map[string]int{}
	for _, out := range batch {
		for _, wr := range out.ready.Writes {
			i, seen := index[wr.Key]
			switch {
			case seen:
				changes[i].record = wr.Record
			case isFinished(wr.Record):
				index[wr.Key] = len(changes)
				changes = append(changes, change{wr.Key, wr.Record})
			}
		}
	}
	return finishedIn(changes, group)
}

// assignEventIDs gives a batch's events their ids, from the journal entries that hold the same events in the
// same order.
func assignEventIDs(incarnation string, group []*record.Entry, batch []effects) []Published {
	n := 0
	for _, entry := range group {
		n += len(entry.GetEvents())
	}
	events := make([]Published, 0, n)
	for _, entry := range group {
		for i := range entry.GetEvents() {
			events = append(events, Published{ID: EventID{incarnation, entry.GetIndex(), i}})
		}
	}
	rest := events
	for _, out := range batch {
		for _, ev := range out.ready.Events {
			rest[0].Event, rest = ev, rest[1:]
		}
	}
	return events
}

// observe publishes new observations of the cluster.
func (w *writer) observe(o *core.Observed) {
	w.e.changeView(func(v *View) { v.Observed = o })
}
