package core

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// clockGracePeriod is how long nothing expires by age, in ms, so that a wrong clock can be noticed first. It starts
// when the clock jumps forward, and when a new leader, whose clock may differ, takes over.
const clockGracePeriod = 6 * 3600_000

// handleClockJump handles a forward jump of the clock. It is unknown whether the old or the new time is correct, but
// hardly any real time has passed. So temporary changes keep their requested duration, and waits restart; see
// countsFrom.
func (c *Core) handleClockJump(offset int64) {
	c.clockJumpedAt, c.noExpiryUntil = c.now, c.now+clockGracePeriod
	c.shiftExpiries(func(int64) int64 { return offset })
	c.touchRollouts()
}

// shiftExpiries shifts the creation and expiry times of temporary changes. offset returns the shift for a given
// creation time. After a clock jump, that is the size of the jump. For a new leader whose clock is behind, it moves
// creation times in the future to now, so that changes do not last longer than requested.
func (c *Core) shiftExpiries(offset func(createdAt int64) int64) {
	var changed []*job
	for _, j := range c.jobByKey {
		if len(j.rec.Timed) > 0 && offset(j.rec.UpdatedAt) != 0 {
			changed = append(changed, j)
		}
	}
	slices.SortFunc(changed, func(a, b *job) int { return cmp.Compare(a.rec.Key, b.rec.Key) })
	for _, j := range changed {
		rec, d := c.editJob(j), offset(j.rec.UpdatedAt)
		rec.UpdatedAt += d
		for _, t := range rec.Timed {
			t.Until += d
		}
		c.jobs.scheduleRevert(j)
	}
	for _, kind := range slices.Sorted(maps.Keys(c.state.stops)) {
		rec := proto.CloneOf(c.state.stops[kind])
		d := offset(rec.At)
		if d == 0 || rec.Until == 0 {
			continue
		}
		rec.At, rec.Until = rec.At+d, rec.Until+d
		c.state.stops[kind] = rec
		c.put(record.StopKey(string(kind)), rec)
		c.stops.armTimer(rec)
	}
	c.holds.shiftExpiries(offset)
}

// clampTask sets a task's future timestamps, left by a leader whose clock was ahead, to now. Otherwise a KILL or the
// end of a backoff would be late. Decided cron instants stay decided.
func (c *Core) clampTask(t *task) {
	if rec := t.rec; rec.CreatedAt <= c.now && rec.StateAt <= c.now && rec.StopAt <= c.now && rec.RunningAt <= c.now {
		return
	}
	rec := c.editTask(t)
	if rec.CreatedAt > c.now && rec.NotBefore > c.now {
		rec.NotBefore += c.now - rec.CreatedAt
	}
	if rec.StopAt > c.now {
		rec.KillAt += c.now - rec.StopAt
	}
	for _, at := range []*int64{&rec.CreatedAt, &rec.StateAt, &rec.StopAt, &rec.RunningAt} {
		*at = min(*at, c.now)
	}
}

// clampRollout is like clampTask for a rollout.
func (c *Core) clampRollout(r *jobRollout) {
	if r == nil {
		return
	}
	keep := int64(0)
	if r.policy.Keep != nil {
		keep = r.policy.Keep.Millis()
	}
	ahead := func(rec *record.Rollout) bool {
		return max(rec.StepAt, rec.ProgressAt, rec.StableAt, rec.PulseAt) > c.now || rec.KeepUntil > c.now+keep
	}
	if !ahead(r.rec) {
		return
	}
	rec := c.editRollout(r)
	for _, at := range []*int64{&rec.StepAt, &rec.ProgressAt, &rec.StableAt, &rec.PulseAt} {
		*at = min(*at, c.now)
	}
	rec.KeepUntil = min(rec.KeepUntil, c.now+keep)
}
