package core

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// jumpAhead sets the wall clock ahead.
func (w *world) jumpAhead(d time.Duration) {
	w.now += d.Milliseconds()
	w.step(ClockJumped{By: d.Milliseconds()})
}

// setBack sets the wall clock back. The time of the steps stays ahead of it.
func (w *world) setBack(d time.Duration) { w.step(ClockBehind{By: d.Milliseconds()}) }

// An unavailable history counts for a day, even if the clock is set ahead, or if the next leader's clock is.
func TestClock_AHistoryIsAwaitedThoughTheClockIsAhead(t *testing.T) {
	t.Parallel()
	a := newArchive(t, Config{FinishedFor: 60_000}, "a", "b")
	a.do(build)
	a.catchUp()
	a.schedulers[1].live = false
	a.runs(1)
	a.jumpAhead(deadHistoryTTL * 2 * time.Millisecond)
	a.catchUp()
	a.wait(60_000)
	require.Len(t, a.put, 2)
	a.now += 2 * deadHistoryTTL
	a.failOver()
	a.catchUp()
	a.wait(60_000)
	require.Len(t, a.put, 2)
	a.wait(clockGracePeriod)
	a.reportPositions()
	require.Empty(t, a.put, "the new leader's clock may be right")
}

// A decommissioned machine that is gone gets no tasks should it return, though the clock is set ahead.
func TestClock_ADecommissionedMachineIsNotForgotten(t *testing.T) {
	t.Parallel()
	w := newLeaderWorld(t)
	w.do("agents a1 cpus=4 mem=4096; a2 cpus=4 mem=4096")
	w.do("decommission host-a1 worn out")
	w.do("agents a2 cpus=4 mem=4096")
	w.jumpAhead(2 * decommissionedTTL * time.Millisecond)
	w.do("agents a2 cpus=4 mem=4096")
	require.Contains(t, w.records, record.HeldMachineKey("host-a1"))
	w.wait(clockGracePeriod)
	w.do("agents a2 cpus=4 mem=4096")
	require.NotContains(t, w.records, record.HeldMachineKey("host-a1"))
}

// Planned maintenance ends when the wall clock says so, though it was set back meanwhile.
func TestClock_MaintenanceFollowsTheWallClock(t *testing.T) {
	t.Parallel()
	w := newLeaderWorld(t)
	w.do("agents a1 cpus=4 mem=4096 from=10m until=1h")
	key := record.HoldRequestKey("host-a1", "", 1)
	begun := w.records[key].(*record.HoldRequest)
	require.Equal(t, record.HoldKind_HOLD_KIND_MAINTENANCE, begun.Kind)
	w.wait(50 * 60_000)
	w.setBack(30 * time.Minute)
	w.wait(39 * 60_000)
	w.do("agents a1 cpus=4 mem=4096 from=-79m until=-29m") // the same window, which the steps' time has left
	require.Equal(t, begun.At, w.records[key].(*record.HoldRequest).At, "it is the same hold")
	w.wait(2 * 60_000)
	require.NotContains(t, w.records, key)
}

// Tokens expire by the wall clock, though it was set back.
func TestClock_TokensFollowTheWallClock(t *testing.T) {
	t.Parallel()
	w := newLeaderWorld(t)
	for _, id := range []string{"a", "b"} {
		rec := newToken(id)
		rec.ExpiresAt = w.now + 10_000
		_, err := w.send(Request{Op: CreateToken{rec}})
		require.Nil(t, err)
	}
	w.wait(9_000)
	w.setBack(time.Hour)
	w.wait(60_000)
	result, err := w.send(Request{Op: RevokeToken{"a"}})
	require.Nil(t, err)
	require.Empty(t, result.Warnings, "b is still valid")
	result, err = w.send(Request{Op: RevokeToken{"b"}})
	require.Nil(t, err)
	require.NotEmpty(t, result.Warnings)
}

// After the clock was set ahead for a while, the last use of a token is right again.
func TestClock_LastUseIsCorrected(t *testing.T) {
	t.Parallel()
	w := newLeaderWorld(t)
	_, err := w.send(Request{Op: CreateToken{newToken("a")}})
	require.Nil(t, err)
	right := w.now
	use := func(at int64) int64 {
		_, err := w.send(Request{Op: UseTokens{[]TokenUse{{"a", "10.0.0.1", at}}}})
		require.Nil(t, err)
		return w.records[record.TokenKey("a")].(*record.Token).LastUsedAt
	}
	w.jumpAhead(365 * 24 * time.Hour)
	require.Equal(t, w.now, use(w.now))
	w.setBack(365 * 24 * time.Hour)
	require.Equal(t, right, use(right))
}

// An old secret of a webhook stays valid for as long as requested, by the clock that signs.
func TestClock_SecretsFollowTheWallClock(t *testing.T) {
	t.Parallel()
	w := newHooks(t)
	id := w.mustExecute(site("")).Webhook
	right := w.now
	w.mustExecute(RotateSecret{ID: id, Secret: "second", Keep: 600_000})
	w.jumpAhead(time.Hour)
	w.setBack(time.Hour)
	w.mustExecute(RotateSecret{ID: id, Secret: "third", Keep: 1200_000})
	secrets := w.webhook(id).Secrets
	require.Len(t, secrets, 3)
	require.Equal(t, []int64{right + 1200_000, right + 600_000}, []int64{secrets[1].ExpiresAt, secrets[2].ExpiresAt})
}
