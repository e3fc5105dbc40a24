package history

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/engine"
)

// schedulerGroup is a group of schedulers with one history. All record the same entries, and the leader writes them.
type schedulerGroup struct {
	*env
	all    []*scheduler
	leader atomic.Int32
}

func (p *env) shared(n int, change ...func(*Options)) *schedulerGroup {
	s := &schedulerGroup{env: p}
	for i := range n {
		s.all = append(s.all, p.start(append(change, func(o *Options) {
			o.IsLeader = func() bool { return int(s.leader.Load()) == i }
		})...))
	}
	return s
}

func (s *schedulerGroup) record(d engine.Durable) {
	for _, one := range s.all {
		one.Record(d)
	}
}

// queueLengths returns the length of each queue.
func (s *schedulerGroup) queueLengths() (out []int) {
	for _, one := range s.all {
		out = append(out, one.Stats().Waiting)
	}
	return out
}

// Only the leader writes to a shared PostgreSQL. A standby keeps entries queued until the leader has
// written them.
func TestTheLeaderAloneWrites(t *testing.T) {
	t.Parallel()
	s := (&env{TB: t, url: postgreSQL.Database(t)}).shared(2)
	leader, standby := s.all[0], s.all[1]
	s.record(loadedEntry(1))
	for i := range uint64(200) {
		s.record(pair(i + 2))
	}
	leader.waitThrough(201)
	standby.waitThrough(201)
	s.eventually("no queue has anything left", func() bool { return fmt.Sprint(s.queueLengths()) == "[0 0]" })
	require.Positive(t, leader.Stats().Batches)
	require.Zero(t, standby.Stats().Batches)
	require.Empty(t, standby.State(t.Context()).Problem)
	s.eventually("the standby counts the rows too", func() bool { return standby.Stats().Rows["tasks"] == 400 })
	standby.requireEachOnce(2, 201) // the standby can read it

	s.leader.Store(-1) // no leader
	for i := range uint64(50) {
		s.record(pair(i + 202))
	}
	require.Equal(t, []int{200, 200}, s.queueLengths(), "all keep it")
	s.leader.Store(1)
	standby.waitThrough(251)
	leader.waitThrough(251)
	s.eventually("no queue has anything left", func() bool { return fmt.Sprint(s.queueLengths()) == "[0 0]" })
	standby.requireEachOnce(2, 251)
}

// Leadership moves between schedulers at random times while tasks end. Sometimes two of them believe that they lead.
func TestHandingOverLosesNothing(t *testing.T) {
	t.Parallel()
	p := &env{TB: t, url: postgreSQL.Database(t)}
	var leads [3]atomic.Bool
	s := &schedulerGroup{env: p}
	for i := range leads {
		s.all = append(s.all, p.start(func(o *Options) { o.IsLeader = leads[i].Load }))
	}
	s.record(loadedEntry(1))
	index := uint64(1)
	for round := range 9 {
		now, next := &leads[round%3], &leads[(round+1)%3]
		now.Store(true)
		for range 150 {
			index++
			s.record(pair(index))
		}
		s.eventually("some is written", func() bool { at, _ := s.all[round%3].Through(); return at > index-150 })
		next.Store(true) // for a while, both lead
		for range 50 {
			index++
			s.record(pair(index))
		}
		now.Store(false)
	}
	s.all[0].waitThrough(index)
	s.eventually("no queue has anything left", func() bool { return fmt.Sprint(s.queueLengths()) == "[0 0 0]" })
	s.all[2].requireEachOnce(2, index)
	for _, one := range s.all {
		require.Positive(t, one.Stats().Batches, "each led")
		require.Zero(t, one.Stats().LostEvents)
	}
}

// If two schedulers write concurrently, the second waits for the first and then finds its entries stored.
func TestConcurrentWritersAreSerialized(t *testing.T) {
	t.Parallel()
	address := postgreSQL.Database(t)
	within, goOn := make(chan struct{}), make(chan struct{})
	var puts atomic.Int64
	first, err := (&env{TB: t, url: address, wrapDialect: func(d dialect) dialect {
		return hookedDialect{d, func(int) {
			if puts.Add(1) == 1 {
				close(within)
				<-goOn
			}
		}}
	}}).open()
	require.NoError(t, err)
	second, err := (&env{TB: t, url: address}).open()
	require.NoError(t, err)
	for _, s := range []*scheduler{first, second} {
		s.Record(loadedEntry(1))
		for i := range uint64(20) {
			s.Record(pair(i + 2))
		}
	}
	first.run()
	<-within
	second.run()
	second.p.eventually("it waits", func() bool {
		return second.queryText(
			`SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND datname = current_database()`) ==
			"1"
	})
	close(goOn)
	first.waitThrough(21)
	second.waitThrough(21)
	second.p.eventually("no queue has anything left", func() bool {
		return first.Stats().Waiting+second.Stats().Waiting == 0
	})
	second.requireEachOnce(2, 21)
	require.Zero(t, first.Stats().Errors)
	require.Zero(t, second.Stats().Errors)
}

// The leader stops before it has written its queue, and the next leader writes those entries.
func TestNextLeaderWritesBacklog(t *testing.T) {
	t.Parallel()
	pg, p := startServer(t)
	s := p.shared(2)
	s.record(loadedEntry(1))
	s.record(pair(2))
	s.all[0].waitThrough(2)
	s.all[1].waitThrough(2)
	pg.Kill()
	for i := range uint64(100) {
		s.record(pair(i + 3))
	}
	require.NoError(t, s.all[0].stop()) // PostgreSQL is down, so its queue is lost
	s.leader.Store(1)
	require.NoError(t, pg.Restart())
	s.all[1].waitThrough(102)
	s.all[1].requireEachOnce(2, 102)
}

// A standby whose queue overflowed while PostgreSQL was down queues new entries once it is back. If the
// standby then leads, nothing is missing or reported as lost.
func TestStandbyRefillsAfterOverflow(t *testing.T) {
	t.Parallel()
	pg, p := startServer(t)
	s := p.shared(2, func(o *Options) { o.queueItems, o.queueBytes = 40, maxQueueBytes })
	s.record(loadedEntry(1))
	s.record(pair(2))
	s.all[0].waitThrough(2)
	pg.Kill()
	held := loadedEntry(1)
	report := func(from, to uint64) {
		for i := from; i <= to; i++ {
			d := pair(i)
			held.Finished, held.Events, held.Index = append(held.Finished, d.Finished...),
				append(held.Events, d.Events...), i
			s.record(d)
		}
	}
	report(3, 60)
	for _, one := range s.all {
		kept := held
		one.held.Store(&kept)
		require.Equal(t, 1, one.Stats().Drops)
	}
	require.NoError(t, pg.Restart())
	s.all[0].waitThrough(60)
	s.all[1].waitThrough(60)
	s.leader.Store(-1)
	report(61, 65)
	s.eventually("it keeps what follows", func() bool { return s.all[1].Stats().Waiting == 20 })
	s.leader.Store(1)
	s.all[1].waitThrough(65)
	s.all[1].requireEachOnce(2, 65)
	for _, one := range s.all {
		require.Zero(t, one.Stats().LostEvents)
	}
}
