package executor

import (
	"sync"
	"time"
)

// order is a request to stop a task.
type order struct {
	grace  *time.Duration // time between SIGTERM and SIGKILL; nil means the job's setting
	within time.Duration  // maximum total time, if positive
	why    string
}

// patience is the remaining time for stopping a task. It can only shrink: later orders may speed up the
// end, but not delay it.
//
// A task ends in steps: its main process, its sidecars, and each of its hooks. Each step has a time of its own. An
// order that gives a time of its own is for all of them together.
type patience struct {
	mu       sync.Mutex
	grace    time.Duration
	by       time.Time     // when the last process of this step is killed, regardless of the phase
	last     time.Time     // when the last process of the task is killed; zero if there is no such order
	lastSet  time.Time     // when last was set
	sidecars int           // how many are stopped after this step, and need some of the time until last
	shrunk   chan struct{} // closed and replaced whenever the time shrinks
}

func newPatience(grace time.Duration) *patience {
	return &patience{grace: grace, shrunk: make(chan struct{})}
}

// renew begins the next step.
func (p *patience) renew(grace time.Duration, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.grace, p.by = grace, now.Add(grace)
}

// reserveFor sets the number of sidecars that have yet to get SIGTERM.
func (p *patience) reserveFor(sidecars int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sidecars = sidecars
}

// sidecarReserve is the time that is held back for each sidecar that has yet to get SIGTERM.
const sidecarReserve = 2 * time.Second

// reserved returns how much of the remaining time a process must leave to the sidecars that are stopped after it.
func reserved(remaining time.Duration, sidecars int) time.Duration {
	return min(time.Duration(sidecars)*sidecarReserve, max(remaining, 0)/2)
}

// shrink applies an order at the time now. before is the time needed before SIGTERM.
func (p *patience) shrink(o order, now time.Time, before time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	previous := p.last
	if o.grace != nil {
		p.grace = min(p.grace, max(*o.grace, 0))
		p.last = earlier(p.last, now.Add(before+max(*o.grace, 0)))
	}
	if o.within > 0 {
		p.last = earlier(p.last, now.Add(o.within))
	}
	if !p.last.Equal(previous) {
		p.lastSet = now
	}
	p.by = earlier(p.by, now.Add(before+p.grace))
	close(p.shrunk)
	p.shrunk = make(chan struct{})
}

// earlier returns the earlier of two times. Zero is none.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// left reports whether there is time for another process.
func (p *patience) left(now time.Time) bool {
	at, _ := p.deadline(now, 0)
	return at.After(now)
}

// deadline returns the deadline of a phase that began at start. The phase may take as long as most, or the
// grace period if most is not positive. shrunk is closed when the deadline changes.
func (p *patience) deadline(start time.Time, most time.Duration) (at time.Time, shrunk <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if most <= 0 {
		most = p.grace
	}
	last := p.last
	if !last.IsZero() {
		last = last.Add(-reserved(min(last.Sub(start), last.Sub(p.lastSet)), p.sidecars))
	}
	return earlier(earlier(start.Add(most), p.by), last), p.shrunk
}

// wait waits for done, and reports whether it was closed before the deadline.
func (p *patience) wait(done <-chan struct{}, start time.Time, most time.Duration) bool {
	for {
		at, shrunk := p.deadline(start, most)
		timer := time.NewTimer(time.Until(at))
		select {
		case <-done:
			timer.Stop()
			return true
		case <-shrunk:
			timer.Stop()
		case <-timer.C:
			return false
		}
	}
}
