package engine_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
	leases "github.com/perigee-sched/perigee/scheduler/store/lease/memory"
)

// sharedJournal is a gate on a journal that can be followed.
type sharedJournal struct {
	*gate
	journal.Follower
}

func (s sharedJournal) Append(ctx context.Context, g []*record.Entry) error {
	return s.gate.Append(ctx, g)
}
func (s sharedJournal) Resolve(ctx context.Context) error { return s.gate.Resolve(ctx) }
func (s sharedJournal) Stat() journal.Stat                { return s.gate.Stat() }
func (s sharedJournal) Compact(ctx context.Context, src journal.Source) error {
	return s.gate.Compact(ctx, src)
}
func (s sharedJournal) Lead(ctx context.Context, a journal.Applier) (journal.Position, error) {
	return s.Follower.Lead(ctx, a)
}
func (s sharedJournal) Close() error { return nil }

// driver is a leadership's driver that records its calls.
type driver struct {
	*calls
	running  *atomic.Int32
	requests *atomic.Int32
	closing  func()
}

func (d driver) Flush(ctx context.Context) error { return d.calls.flush(ctx) }

func (d driver) Run(ctx context.Context) error {
	d.requests.Add(1)
	d.running.Add(1)
	<-ctx.Done()
	d.closing()
	d.running.Add(-1)
	return nil
}

// schedulerGroup is a group of schedulers that share a storage and an election.
type schedulerGroup struct {
	*testing.T
	storage  *memory.Storage
	election *leases.Election
	running  atomic.Int32 // drivers
	closing  func()       // called when a driver closes, which is the last step of a leadership
	all      []*world
}

// inBubbles runs a test with schedulers a, b, …; the first one leads.
func inBubbles(t *testing.T, n int, test func(s *schedulerGroup)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &schedulerGroup{T: t, storage: new(memory.Storage), election: new(leases.Election), closing: func() {}}
		for i := range n {
			s.add(string(rune('a' + i)))
		}
		defer func() {
			for _, w := range s.all {
				_ = w.stop()
			}
			require.Zero(t, s.running.Load(), "every driver has ended")
		}()
		test(s)
	})
}

func (s *schedulerGroup) add(name string, change ...func(*engine.Options)) *world {
	w := &world{T: s.T, storage: s.storage}
	s.all = append(s.all, w)
	return s.startAs(w, s.storage.Open(), name, change...)
}

func (s *schedulerGroup) startAs(w *world, j *memory.Journal, name string, change ...func(*engine.Options)) *world {
	w.launch(j, append(change, func(o *engine.Options) {
		o.Journal = sharedJournal{w.journal, j}
		w.lease = s.election.Open(name)
		o.Lease = w.lease
		o.Elected = core.Elected{Scheduler: name, Address: name, Incarnation: "i1"}
		requests := new(atomic.Int32)
		mesos := w.mesos
		o.Connect = func(engine.Deliver) engine.Driver {
			return driver{mesos, &s.running, requests, func() { s.closing() }}
		}
	})...)
	w.quiesce()
	return w
}

func (s *schedulerGroup) a() *world { return s.all[0] }
func (s *schedulerGroup) b() *world { return s.all[1] }

// requireLeader requires that exactly this scheduler leads.
func (s *schedulerGroup) requireLeader(leader *world) {
	s.Helper()
	for i, w := range s.all {
		require.Equal(s, w == leader, w.engine.View().Leads, "scheduler %c leads", 'a'+i)
	}
	require.EqualValues(s, 1, s.running.Load(), "one driver runs")
}

// requireSameState requires that all schedulers show the same state.
func (s *schedulerGroup) requireSameState() {
	s.Helper()
	first := s.all[0]
	for _, w := range s.all[1:] {
		require.Equal(s, state(s, first.engine.View()), state(s, w.engine.View()))
		require.Equal(s, first.engine.View().Index, w.engine.View().Index)
		require.Equal(s, first.engine.View().Epoch, w.engine.View().Epoch)
		requireSameEvents(w, first.follow("i1-0-0"), w.follow("i1-0-0"))
	}
}
