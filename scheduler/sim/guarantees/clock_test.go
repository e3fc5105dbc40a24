package guarantees

import (
	"slices"
	"sort"
	"time"
)

var epoch = time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)

// clock is the fake time, with the timers of everything but core and Mesos.
type clock struct {
	now    time.Time
	timers []timer // earliest first
}

type timer struct {
	at   time.Time
	fire func()
}

func (c *clock) after(d time.Duration, fire func()) {
	at := c.now.Add(d)
	i := sort.Search(len(c.timers), func(i int) bool { return c.timers[i].at.After(at) })
	c.timers = slices.Insert(c.timers, i, timer{at, fire})
}

func (c *clock) since(t time.Time) time.Duration { return c.now.Sub(t) }

// jumpToEarliest moves to the earliest of the limit, the next timer and the wake times that are not zero.
func (c *clock) jumpToEarliest(limit time.Time, wakes ...time.Time) {
	if len(c.timers) > 0 && c.timers[0].at.Before(limit) {
		limit = c.timers[0].at
	}
	for _, at := range wakes {
		if !at.IsZero() && at.Before(limit) {
			limit = at
		}
	}
	c.now = c.now.Add(max(limit.Sub(c.now), time.Millisecond))
}

func (c *clock) fireTimers() {
	for len(c.timers) > 0 && !c.timers[0].at.After(c.now) {
		fire := c.timers[0].fire
		c.timers = slices.Delete(c.timers, 0, 1)
		fire()
	}
}
