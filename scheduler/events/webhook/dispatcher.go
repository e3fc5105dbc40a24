package webhook

import (
	"container/heap"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/events/eventlog"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// dispatcher runs the deliveries during one term of leadership: a loop that owns the subscriptions, and the goroutines
// that it starts.
type dispatcher struct {
	*Runner
	policy policy
	subs   map[string]*subscription
	index  *index
	pos    engine.EventID // events up to here were passed to the subscriptions at the tail

	runQueue    []*subscription // to be processed
	blocked     []*subscription // could deliver, but MaxInFlight is reached
	readWaiters []*subscription // could read history, but maxReaders is reached
	wakes       wakeHeap

	statsAt  int64 // when to update Stats; 0: nothing has changed
	inFlight int   // deliveries in progress
	readers  int   // reads of history in progress
	tail     tailSaver

	events  chan batch
	results chan func() // results of goroutines, for the loop to run
	calls   chan func() // calls from outside the loop
	leaving chan struct{}
	lost    chan struct{}
	leave   func() // closes leaving: the loop saves its progress and ends
	abort   func() // closes lost: the loop ends without saving
	done    chan struct{}
	ctx     context.Context // context of all goroutines
	cancel  context.CancelFunc
	workers sync.WaitGroup
}

// loopState is the dispatcher's scheduling state for a subscription.
type loopState struct {
	queued       bool // in runQueue
	blocked      bool // in blocked
	awaitsReader bool // in readWaiters
	removed      bool // its webhook is disabled or removed
	wakeAt       int64
	heapIndex    int // index in wakes; -1 if absent
	ctx          context.Context
	cancel       context.CancelFunc
}

// newDispatcher resumes from the state that the previous leader saved.
func newDispatcher(r *Runner, v *engine.View) (*dispatcher, error) {
	dp := &dispatcher{Runner: r, subs: map[string]*subscription{},
		policy: policy{
			clock: newClock(r.Now), retryFor: r.RetryFor, jitter: r.Jitter, lineage: eventlog.LineageOf(v.Cluster()),
		},
		events: make(chan batch), results: make(chan func(), 256), calls: make(chan func()),
		leaving: make(chan struct{}), lost: make(chan struct{}), done: make(chan struct{})}
	dp.leave = sync.OnceFunc(func() { close(dp.leaving) })
	dp.abort = sync.OnceFunc(func() { close(dp.lost) })
	dp.pos = r.Engine.Newest()
	if dp.pos.Incarnation != dp.policy.lineage.Current {
		return nil, fmt.Errorf("the newest event is %s, of another incarnation than %s",
			dp.pos, dp.policy.lineage.Current)
	}
	// Subscriptions that were at the tail continue there together, if later events are still kept.
	if tail := v.WebhookTail(); tail != nil {
		through := engine.IDAt(tail.Through)
		dp.tail.saved = through
		if _, err := r.Engine.After(through, 1); err == nil && through.Compare(dp.pos) < 0 {
			dp.pos = through
		}
	}
	dp.ctx, dp.cancel = context.WithCancel(context.Background())
	v.Webhooks("", func(w *record.Webhook) bool {
		if !w.Disabled {
			dp.addSubscription(v, w)
		}
		return true
	})
	dp.index = newIndex(dp.subs)
	return dp, nil
}

// run is the loop.
func (dp *dispatcher) run(ctx context.Context) {
	defer close(dp.done)
	defer dp.workers.Wait()
	defer dp.cancel()
	from := dp.pos
	dp.workers.Go(func() { dp.followEvents(from) })
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		now := dp.nowMillis()
		dp.processDue(now)
		timer.Reset(dp.nextTimeout(now))
		select {
		case fn := <-dp.results:
			fn()
		case b := <-dp.events:
			dp.dispatch(b)
		case call := <-dp.calls:
			call()
		case <-timer.C:
		case <-dp.lost:
			return
		case <-dp.leaving:
			dp.drain()
			return
		case <-ctx.Done():
			dp.drain()
			return
		}
		dp.drainResults()
	}
}

// drainResults handles further results that are already waiting.
func (dp *dispatcher) drainResults() {
	for {
		select {
		case fn := <-dp.results:
			fn()
		default:
			return
		}
	}
}

// processDue processes all subscriptions that are due: it starts deliveries, reads events and saves progress.
func (dp *dispatcher) processDue(now int64) {
	for len(dp.wakes) > 0 && dp.wakes[0].loop.wakeAt <= now {
		s := dp.wakes[0]
		heap.Pop(&dp.wakes)
		dp.schedule(s)
	}
	if dp.Engine.Leads() {
		for i := 0; i < len(dp.runQueue); i++ {
			s := dp.runQueue[i]
			s.loop.queued = false
			if !s.loop.removed {
				dp.startReads(s, now)
				dp.startDue(s, now)
				dp.scheduleWake(s, now)
				dp.scheduleSave(s, now)
			}
		}
		clear(dp.runQueue)
		dp.runQueue = dp.runQueue[:0]
	}
	dp.saveWhenDue(now)
	dp.updateStats(now)
}

// statsInterval is the shortest interval between updates of Stats, in ms.
const statsInterval = 1_000

// updateStats updates Stats.
func (dp *dispatcher) updateStats(now int64) {
	if dp.statsAt == 0 || now < dp.statsAt {
		return
	}
	dp.statsAt = 0
	var waiting, failing, behind int
	for _, s := range dp.subs {
		waiting += s.entries
		if s.failingSince != 0 {
			failing++
		}
		if !s.atTail {
			behind++
		}
	}
	dp.Stats.set(waiting, dp.inFlight, dp.policy.heldBytes, len(dp.subs)-failing, failing, behind)
}
