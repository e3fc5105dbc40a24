package engine_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// However far the schedulers' clocks differ, each cron instant is decided exactly once and in order. A leader whose
// clock is behind waits until it reaches the time of the previous leader; one that is ahead decides the instants in
// between immediately.
func TestSkew_HandOversNeitherRepeatNorMissInstants(t *testing.T) {
	for _, apart := range []time.Duration{2 * time.Second, 20 * time.Minute, 26 * time.Hour} {
		t.Run(fmt.Sprint(apart), func(t *testing.T) {
			inBubbles(t, 0, func(s *schedulerGroup) {
				var ahead, behind setClock
				s.advance(30 * time.Second) // half past a minute
				ahead.set(apart)
				a, b := s.add("a", ahead.options), s.add("b", behind.options)
				s.requireLeader(a)
				cron := put(s,
					api.Spec{Job: "etl/prod/tick", Kind: api.KindCron, Schedule: &api.Schedule{Cron: "* * * * *",
						Overlap: api.OverlapAllow, Missed: api.MissedAll, MaxRuns: 1000, MaxMissed: 1000}})
				a.do(cron)
				first := ahead.now().Truncate(time.Minute)
				a.advance(3 * time.Minute)
				decided := s.decided(a, first)
				require.Equal(s, 3, decided)

				require.NoError(s, a.engine.StepDown(s.Context()))
				s.quiesce()
				s.requireLeader(b)
				b.advance(apart - time.Second)
				require.Equal(s, decided, s.decided(b, first),
					"its clock is not as far yet: it waits, and goes not back")
				b.advance(3 * time.Minute)
				require.Equal(s, decided+3, s.decided(b, first))

				require.NoError(s, b.engine.StepDown(s.Context()))
				s.quiesce()
				s.requireLeader(a)
				a.subscribe() // it cannot queue more runs for an absent master
				a.advance(time.Second)
				due := int(ahead.now().Truncate(time.Minute).Sub(first) / time.Minute)
				require.Equal(s, due, s.decided(a, first), "what it is ahead by is decided at once")
				a.advance(2 * time.Minute)
				require.Equal(s, due+2, s.decided(a, first))
			})
		})
	}
}

// advance advances the fake clock.
func (s *schedulerGroup) advance(d time.Duration) {
	time.Sleep(d)
	s.quiesce()
}

// decided requires that all instants after first, up to the last one that a scheduler shows, were decided
// exactly once, and returns their number. A run whose Missed is above 1 also stands for the instants
// missed before it.
func (s *schedulerGroup) decided(w *world, first time.Time) int {
	s.Helper()
	next, n := first.Add(time.Minute), 0
	w.engine.View().Runs("etl/prod/tick", "", func(r *record.Run) bool {
		at := time.Unix(r.Instant, 0)
		if r.Missed > 1 {
			next = next.Add(time.Duration(r.Missed-1) * time.Minute)
			n += int(r.Missed - 1)
		}
		require.Equal(s, next.UTC(), at.UTC(), "%s is the next, and %s was decided (%s)",
			next.UTC(), at.UTC(), record.StateName(r.State))
		next = next.Add(time.Minute)
		n++
		return true
	})
	require.Equal(s, first.Add(time.Duration(n)*time.Minute).Unix(),
		w.engine.View().Job("etl/prod/tick").DecidedThrough)
	return n
}
