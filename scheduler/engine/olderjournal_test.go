package engine_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

// latePeer responds once seen is set.
type latePeer struct {
	seen atomic.Pointer[[]api.SeenEntry]
}

func (p *latePeer) attach(o *engine.Options) {
	o.SeenByFormerPeers = func() []api.SeenEntry {
		if seen := p.seen.Load(); seen != nil {
			return *seen
		}
		return nil
	}
}

func TestOlderJournal_APeerRespondsAfterTheJournalHasGrown(t *testing.T) {
	inBubbles(t, 1, func(s *schedulerGroup) {
		copied := s.storage.Copy()
		s.a().do(batch(s, "etl/prod/lost"))
		seen := s.a().engine.Seen()
		require.NoError(s, s.a().stop())

		s.storage = copied
		peer := new(latePeer)
		b := s.add("b", peer.attach)
		for _, job := range []string{"etl/prod/a", "etl/prod/b", "etl/prod/c"} {
			b.do(batch(s, job))
		}
		require.Greater(s, b.engine.View().Index, seen[0].Index)
		peer.seen.Store(&seen)
		b.advance(time.Second)
		peer.seen.Store(nil)
		b.advance(5 * time.Minute)
		require.False(s, b.engine.View().Leads)
		require.Equal(s, seen[0], b.engine.Status().OlderJournal.Missing)
	})
}

func TestOlderJournal_NotAfterFailovers(t *testing.T) {
	inBubbles(t, 0, func(s *schedulerGroup) {
		peer := new(latePeer)
		s.add("a", peer.attach)
		s.add("b", peer.attach)
		var seen []api.SeenEntry
		for range 4 {
			leader := s.leader()
			ahead := leader.engine.Seen()[0] // as a standby sees a write before its writer does
			ahead.Index++
			peer.seen.Store(&[]api.SeenEntry{ahead})
			leader.advance(time.Second)
			require.Equal(s, ahead.Leadership, leader.engine.Seen()[0].Leadership)
			require.True(s, leader.engine.Leads())

			seen = append(seen, leader.engine.Seen()...)
			peer.seen.Store(new(seen))
			require.NoError(s, leader.engine.StepDown(s.Context()))
			leader.advance(time.Second)
			require.NotSame(s, leader, s.leader())
		}
	})
}

func TestOlderJournal_Empty(t *testing.T) {
	inBubbles(t, 1, func(s *schedulerGroup) {
		peer := new(latePeer)
		peer.seen.Store(new(s.a().engine.Seen()))
		require.NoError(s, s.a().stop())
		s.storage = new(memory.Storage)
		b := s.add("b", peer.attach)
		require.Contains(s, b.engine.Status().OlderJournal.Explain(), "it is empty")
		require.Empty(s, b.journal.written())
		_, err := b.engine.AcceptJournal(s.Context(), "ann", nil)
		require.ErrorIs(s, err, engine.ErrEmptyJournal)
	})
}
