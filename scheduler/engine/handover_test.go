package engine_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/engine"
)

// Calls made before a clean end complete before another scheduler may lead, unless that takes too long. A leader that
// lost its lease does not wait for them.
func TestHandOver_FlushesCalls(t *testing.T) {
	for name, c := range map[string]struct {
		end     func(s *schedulerGroup, leader *world)
		flushes int
	}{
		"SIGTERM": {func(_ *schedulerGroup, leader *world) { leader.cancel() }, 1},
		"step-down": {func(_ *schedulerGroup, leader *world) {
			go func() { _ = leader.engine.StepDown(context.Background()) }()
		}, 1},
		"lease lost": {func(s *schedulerGroup, _ *world) {
			term := s.election.CurrentTerm()
			term.Expire()
			term.NotifyLost()
		}, 0},
		"lease not renewed": {func(s *schedulerGroup, leader *world) {
			s.election.CurrentTerm().PauseRenewal(true)
			leader.cancel()
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inBubbles(t, 2, func(s *schedulerGroup) {
				hold := make(chan struct{})
				s.a().mesos.mu.Lock()
				s.a().mesos.hold = hold
				s.a().mesos.mu.Unlock()
				c.end(s, s.a())
				s.quiesce()
				require.Equal(s, c.flushes > 0, s.election.CurrentTerm().Address == "a", "the lease is held meanwhile")
				require.Equal(s, c.flushes, s.a().mesos.flushes())
				if c.flushes > 0 {
					require.ErrorIs(s, s.b().submit(s.Context(), runs("etl/prod/load", 1)).err, engine.ErrUnavailable)
					close(hold)
				}
				s.quiesce()
				require.Equal(s, "b", s.election.CurrentTerm().Address)
			})
		})
	}
}

func TestHandOver_FlushesForASecondAtMost(t *testing.T) {
	inBubbles(t, 2, func(s *schedulerGroup) {
		s.a().mesos.mu.Lock()
		s.a().mesos.hold = make(chan struct{})
		s.a().mesos.mu.Unlock()
		began := time.Now()
		require.NoError(s, s.a().stop())
		s.quiesce()
		require.Equal(s, time.Second, time.Since(began))
		s.requireLeader(s.b())
	})
}

func (c *calls) flushes() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.flushed
}

// While the journal cannot be written, users get the reason if it is known, and the log stays short.
func TestStalled_ReportsReasonAndLimitsLogs(t *testing.T) {
	inBubble(t, func(w *world) {
		log := new(lines)
		w.start(func(o *engine.Options) { o.Logger = log.logger() })
		w.do(batch(w, "etl/prod/load"))
		w.journal.lose(true)
		w.storage.SetUnreachable(true)
		require.ErrorIs(w, w.submit(w.Context(), runs("etl/prod/load", 1)).err, engine.ErrUnknownOutcome)
		w.advance(10 * time.Second)
		rejected := w.submit(w.Context(), runs("etl/prod/load", 1)).err
		require.ErrorIs(w, rejected, engine.ErrUnavailable)
		require.ErrorContains(w, rejected, "the journal cannot be written: no connection (since ")
		require.ErrorContains(w, rejected, "nothing was changed")
		require.Equal(w, "the journal cannot be written: no connection", w.engine.Status().Stalled)
		const unknown = "journal write unconfirmed"
		require.Len(w, log.with(unknown), 2, "what the append said, and what asking for its outcome did")

		w.journal.setReason(errors.New("no space left on device"))
		w.advance(time.Second)
		require.Len(w, log.with(unknown), 3, "the reason changed")
		require.ErrorContains(w, w.submit(w.Context(), runs("etl/prod/load", 1)).err, "no space left on device")
		w.advance(10 * time.Minute)
		require.Len(w, log.with(unknown), 13, "once a minute")

		w.storage.SetUnreachable(false)
		w.journal.lose(false)
		w.advance(time.Second)
		require.Len(w, log.with("journal write confirmed"), 1)
		require.Empty(w, w.engine.Status().Stalled)
		w.do(runs("etl/prod/load", 1))
	})
}

func TestOnStandby_ReportsEachChangeOfRole(t *testing.T) {
	inBubbles(t, 1, func(s *schedulerGroup) {
		roles := make(chan bool, 2)
		b := s.add("b", func(o *engine.Options) {
			o.OnStandby = func(isStandby bool) {
				select {
				case roles <- isStandby:
				default:
				}
			}
		})
		s.quiesce()
		require.Len(s, roles, 1)

		require.NoError(s, s.a().engine.StepDown(s.Context()))
		s.quiesce()
		s.requireLeader(b)
		require.Equal(s, []bool{true, false}, []bool{<-roles, <-roles})
	})
}

func TestOnPreloaded_IsCalledOnceBeforeAStandbyIsReady(t *testing.T) {
	inBubbles(t, 1, func(s *schedulerGroup) {
		var calls atomic.Int32
		blocked, proceed := context.WithCancel(s.Context())
		b := s.add("b", func(o *engine.Options) {
			o.OnPreloaded = func() {
				calls.Add(1)
				<-blocked.Done()
			}
		})
		defer proceed()
		s.quiesce()
		require.False(s, b.engine.View().Loaded)

		proceed()
		s.quiesce()
		require.True(s, b.engine.View().Loaded)
		require.NoError(s, s.a().engine.StepDown(s.Context()))
		s.quiesce()
		s.requireLeader(b)
		require.EqualValues(s, 1, calls.Load())
	})
}
