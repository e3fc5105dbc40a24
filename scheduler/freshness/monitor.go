package freshness

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
)

const (
	checkInterval = time.Second
	// isolatedStreamLife is how often an isolated scheduler lets its clients try their load balancer again.
	isolatedStreamLife = 3 * time.Second
)

// Local is a scheduler's own knowledge.
type Local struct {
	Address string
	Loaded  bool // it has read the journal
	Index   uint64
	Leads   bool
	CutOff  bool           // it has lost contact with the election
	Elected string         // address of the leader according to the election; "" if unknown
	Writer  string         // address of the last leader according to the journal; "" if there was none
	Members []lease.Member // according to the election; empty if unknown

	IsDiskFailing bool              // it cannot write its local journal, so it does not count as leading
	OlderJournal  *api.OlderJournal // why the elected scheduler refuses to lead; nil if it does not
}

// Options configure a Monitor. All are required.
type Options struct {
	Local func() Local
	// Fetch requests the status of a peer.
	Fetch func(ctx context.Context, address string) (*api.Scheduler, error)
	Log   *slog.Logger
}

// Monitor keeps the verdict up to date. Until it runs, the verdict is Current. It is safe for concurrent use.
type Monitor struct {
	opts Options

	mu           sync.Mutex
	judge        judge
	peers        map[string]*peer // by address
	streams      context.Context
	endStreams   context.CancelFunc
	streamsSince time.Time
	state        context.Context // lasts as long as the verdict's State
	endState     context.CancelFunc
}

// New returns a Monitor.
func New(o Options) *Monitor {
	m := &Monitor{opts: o, peers: map[string]*peer{}}
	m.judge.verdict = Verdict{State: Current, ConfirmedAt: time.Now()}
	m.streams, m.endStreams = context.WithCancel(context.Background())
	m.state, m.endState = context.WithCancel(context.Background())
	return m
}

// NextState returns a context that ends when the State of the verdict next changes.
func (m *Monitor) NextState() context.Context {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state
}

// Verdict returns the latest verdict, and a context that ends when the streams that were opened under it must end,
// because another scheduler should serve them.
func (m *Monitor) Verdict() (Verdict, context.Context) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.judge.verdict.State != Current {
		if local := m.opts.Local(); local.Leads { // elected since the last check
			m.decide(evidence{now: time.Now(), local: local})
		}
	}
	return m.judge.verdict, m.streams
}

// Run checks periodically until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			m.check(ctx)
		}
	}
}

// check costs a standby of a healthy cluster one request, and its leader none.
func (m *Monitor) check(ctx context.Context) {
	local := m.opts.Local()
	if !local.Loaded {
		return // it serves nothing yet, and lacks the key that peers require
	}
	last, _ := m.Verdict()
	first, others := m.peersToProbe(local, cmp.Or(last.Leader, local.Elected))
	e := evidence{peers: len(first) + len(others), responses: m.probeAll(ctx, first)}
	if leader, _ := e.leader(); leader == "" && !local.Leads {
		e.responses = slices.Concat(e.responses, m.probeAll(ctx, others))
	}
	if ctx.Err() != nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	e.now = time.Now()
	e.local = m.opts.Local() // the probes took time
	m.decide(e)
}

// decide updates the verdict. The caller holds mu.
func (m *Monitor) decide(e evidence) {
	prev := m.judge.verdict
	next := m.judge.decide(e)
	if next.State != prev.State {
		m.opts.Log.Info("freshness of the state changed", "state", next.State, "index", e.local.Index,
			"reads_from", cmp.Or(next.Source, e.local.Address))
		m.endState()
		m.state, m.endState = context.WithCancel(context.Background())
	}
	fellBehind := next.State == Behind && prev.State != Behind
	shouldRebalance := next.Isolated && e.now.Sub(m.streamsSince) >= isolatedStreamLife
	if fellBehind || shouldRebalance || next.Source != prev.Source {
		m.endStreams()
		m.streams, m.endStreams = context.WithCancel(context.Background())
		m.streamsSince = e.now
	}
}
