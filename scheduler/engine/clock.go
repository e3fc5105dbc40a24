package engine

import (
	"log/slog"
	"time"
)

// clock computes the core's time from the wall clock and the monotonic clock, which nobody can set. The
// package documentation gives the rule.
type clock struct {
	read  func() time.Time // the wall clock
	log   *slog.Logger
	since time.Time     // start of the monotonic time
	mono  time.Duration // at the last reading, like the two below
	wall  time.Time
	core  time.Time     // never before wall
	leapt time.Duration // how far core jumped ahead since the last takeLeap
}

func newClock(wall func() time.Time, log *slog.Logger) *clock {
	c := &clock{read: wall, log: log, since: time.Now()}
	c.wall = c.readWall()
	c.core = c.wall
	return c
}

// readWall reads the wall clock and strips the monotonic reading, which comparisons would use otherwise.
func (c *clock) readWall() time.Time { return c.read().Round(0) }

// minLoggedJump is the smallest jump of the wall clock that is logged.
const minLoggedJump = time.Second

// minReportedLeap is the smallest forward jump that is reported to the core. Timeouts that end early by less do no
// harm.
const minReportedLeap = time.Minute

// takeLeap returns how far the core's time leapt ahead since the last call.
func (c *clock) takeLeap() time.Duration {
	delta := c.leapt
	c.leapt = 0
	return delta
}

// now returns the core's time in Unix ms, and how many ms the wall clock is behind it.
func (c *clock) now() (at, behind int64) {
	mono, wall := time.Since(c.since), c.readWall()
	elapsed := mono - c.mono
	if jump := wall.Sub(c.wall) - elapsed; jump.Abs() >= minLoggedJump {
		c.log.Warn("the clock jumped: it was adjusted, or the machine was suspended",
			"by", jump.Round(time.Millisecond))
	}
	c.mono, c.wall = mono, wall
	if delta := wall.Sub(c.core.Add(elapsed)); delta >= minReportedLeap {
		c.leapt += delta
	}
	c.core = c.core.Add(elapsed / 2)
	if c.core.Before(wall) {
		c.core = wall
	}
	at = c.core.UnixMilli()
	return at, at - wall.UnixMilli()
}

// until returns the time from the last reading until the core's time reaches at, provided that nobody
// sets the wall clock.
func (c *clock) until(at int64) time.Duration {
	d, behind := time.UnixMilli(at).Sub(c.core), c.core.Sub(c.wall)
	return d + min(d, behind) // at half speed until the wall clock has caught up
}
