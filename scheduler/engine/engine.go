package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
)

// ErrUnavailable means that the scheduler cannot accept writes now. The error text says why.
var ErrUnavailable = errors.New("the scheduler cannot write now")

// ErrUnknownOutcome means that the write may or may not be durable. Repeating it with the same
// idempotency key is safe.
var ErrUnknownOutcome = errors.New("outcome unknown: retry with the same Idempotency-Key")

// Caller performs calls to Mesos, in order, without blocking.
type Caller interface {
	Perform(calls []core.Call)
}

// Driver connects one leadership to Mesos.
type Driver interface {
	Caller
	// Run runs until ctx ends, and then returns nil. It returns an error if this scheduler can never
	// reach Mesos, which ends the scheduler.
	Run(ctx context.Context) error
	// Flush waits until Mesos has responded to all calls. It returns an error if ctx ends first.
	Flush(ctx context.Context) error
}

// Deliver passes events to a leadership. It blocks while the leadership's queue is full, and returns
// ErrUnavailable once the leadership has ended.
type Deliver func(ctx context.Context, events ...core.Input) error

// Options configure an Engine.
type Options struct {
	Core    core.Config
	Journal journal.Journal
	// Lease decides when to lead. Without one, Run leads immediately, and returns when that leadership ends.
	Lease lease.Lease
	// Connect makes the driver of a leadership. Without it, Caller performs the calls, and Engine.Deliver
	// delivers events.
	Connect func(Deliver) Driver
	Caller  Caller
	// QueryGates sends queries to gates without blocking; the responses come back through Deliver. Nil sends none.
	QueryGates func([]core.GateQuery)
	// Balance sends requests to load balancers without blocking; the responses come back through Deliver. Nil sends
	// none.
	Balance func([]core.ChangeUpstreams)
	// Preflight starts checks of other systems without blocking. It is required with Core.Preflights.
	Preflight func([]core.Preflight)
	// History belongs to this scheduler; nil if it keeps none.
	History History
	// OnDurable, if not nil, receives the same as History.Record, also without a history. It must not block, or keep
	// the slices.
	OnDurable func(Durable)
	Logger    *slog.Logger
	// Elected is the first input of each leadership. Its Incarnation is for a new journal.
	Elected core.Elected
	// Trust, if not nil, returns the current value for Elected.Trust.
	Trust func() api.Trust
	// Features is what this scheduler announces; see lease.Member.
	Features []string
	// BeforeUpgrade, if not nil, is called before a leader raises the layout of an earlier release's journal. Nobody
	// can write meanwhile. If it fails, so does the leadership, and the journal stays as it was.
	BeforeUpgrade func(ctx context.Context) error
	// BeforeElection, if not nil, is called when a standby has read the journal, before it stands for election.
	BeforeElection func(ctx context.Context)
	// SeenByFormerPeers, if not nil, returns what schedulers outside the election have seen. It must not block.
	SeenByFormerPeers func() []api.SeenEntry
	// Accept returns the records and events with which an older journal continues, and what that does. It is
	// required for AcceptJournal.
	Accept func(Acceptance) (*record.Entry, api.AcceptedJournal, error)
	// BeforeStepDown, if not nil, is called before this scheduler steps down, while it can still write, so that it can
	// save pending state.
	BeforeStepDown func(ctx context.Context)
	// OnStandby, if not nil, is called with true when this scheduler begins to follow the journal, and with false when
	// it stops: after an election, that is before it loads a core.
	OnStandby func(isStandby bool)
	// OnPreloaded, if not nil, is called when a new standby has read and preloaded the state. Until it returns, the
	// standby is not ready, and does not stand for election.
	OnPreloaded func()
	// MaxEvents is the number of events retained for followers; 0 means 100,000.
	MaxEvents int
	// Now is the wall clock; time.Now when nil.
	Now func() time.Time
	// OnWork, if not nil, is called whenever core turns to other work. Tests inject failures with it.
	OnWork core.Tracer
}

// Engine runs one scheduler of a cluster, as leader or standby. Its methods are safe for concurrent use.
type Engine struct {
	opts   Options
	log    *slog.Logger
	now    func() time.Time
	events *eventLog
	view   atomic.Pointer[View]
	Stats  Stats
	nextID atomic.Uint64

	viewMu  sync.Mutex    // serializes changes of the view
	changed chan struct{} // closed and replaced when the view changes

	// publishMu is held while the leader publishes a view and then its events.
	publishMu sync.Mutex

	replica *replica // owned by Run
	preload *preload // likewise
	current atomic.Pointer[leadership]

	upgradeFailure atomic.Pointer[string] // why BeforeUpgrade has ended the last leadership; nil if it has not

	refusal     atomic.Pointer[api.OlderJournal] // this scheduler's own; see olderjournal.go
	peerRefusal atomic.Pointer[api.OlderJournal] // that of the elected scheduler, while this one stands by
	missing     atomic.Pointer[api.SeenEntry]    // the last entry that the journal was found to lack
}

// New returns an Engine. Its view is empty until Run is called.
func New(opts Options) *Engine {
	if opts.MaxEvents == 0 {
		opts.MaxEvents = 100_000
	}
	if opts.Now == nil {
		opts.Now = time.Now
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	e := &Engine{
		opts: opts, log: opts.Logger, now: opts.Now,
		events:  newEventLog(opts.MaxEvents),
		changed: make(chan struct{}),
	}
	e.replica, e.preload = newReplica(e), newPreload(opts.Core)
	e.view.Store(newView())
	if opts.Lease == nil {
		e.current.Store(newLeadership(e, nil))
	}
	return e
}

// leaderHint returns the end of the message "it does not lead", naming the leader if there is one.
func (e *Engine) leaderHint() string {
	if older := e.olderJournal(); older != nil {
		return ", since " + older.Explain()
	}
	if leader := e.Leader(); leader != "" && leader != e.opts.Elected.Address {
		return "; " + leader + " does"
	}
	return " yet"
}

// Deliver passes events to the current leadership, like the Deliver function of its driver.
func (e *Engine) Deliver(ctx context.Context, events ...core.Input) error {
	l := e.current.Load()
	if l == nil {
		return fmt.Errorf("%w: it does not lead", ErrUnavailable)
	}
	return l.deliver(ctx, events...)
}

// View returns the newest durable state. It never blocks.
func (e *Engine) View() *View { return e.view.Load() }

// WaitIndex waits until the view includes the journal entry at index.
func (e *Engine) WaitIndex(ctx context.Context, index uint64) (*View, error) {
	return e.Await(ctx, func(v *View) bool { return v.Index >= index })
}

// Await waits until cond returns true for the view.
func (e *Engine) Await(ctx context.Context, cond func(*View) bool) (*View, error) {
	for {
		changed := e.viewChanged()
		if v := e.View(); cond(v) {
			return v, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return e.View(), ctx.Err()
		}
	}
}

// Follow returns a follower of all events after the given id, or of new events if it is "". If another
// scheduler may write, Follow fails with ErrUnavailable until the journal is loaded, because new events
// cannot be identified before.
func (e *Engine) Follow(after string) (*Follower, error) {
	if after == "" {
		at := e.events.last() // EventID{} until the journal is loaded
		if at == (EventID{}) && e.Standby() {
			return nil, errNotLoaded
		}
		return &Follower{log: e.events, at: at}, nil
	}
	id, err := ParseEventID(after)
	if err != nil {
		return nil, err
	}
	if _, _, err := e.events.since(id, 0); err != nil {
		return nil, err
	}
	return &Follower{log: e.events, at: id}, nil
}

// Recent returns the events in memory that come after the journal entry at index, oldest first. Callers
// must not modify them.
func (e *Engine) Recent(index uint64) []Published {
	events, _, _ := e.events.all()
	return events.after(endOfEntry(index), events.length)
}

func (e *Engine) publish(v *View) {
	e.viewMu.Lock()
	defer e.viewMu.Unlock()
	e.replaceView(v)
}

// changeView publishes a changed copy of the view.
func (e *Engine) changeView(change func(*View)) {
	e.viewMu.Lock()
	defer e.viewMu.Unlock()
	v := e.view.Load().clone()
	change(v)
	e.replaceView(v)
}

func (e *Engine) replaceView(v *View) {
	e.view.Store(v)
	close(e.changed)
	e.changed = make(chan struct{})
}

func (e *Engine) viewChanged() <-chan struct{} {
	e.viewMu.Lock()
	defer e.viewMu.Unlock()
	return e.changed
}
