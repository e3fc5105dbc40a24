package engine

import (
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// watchdogInterval is how often the watchdog checks a call of core that has not returned.
	watchdogInterval = 200 * time.Millisecond
	// maxWatchdogChecks is the number of checks after which the call counts as stuck. Counting checks instead of
	// measuring time ignores periods in which the machine was suspended.
	maxWatchdogChecks = int(time.Minute / watchdogInterval)
)

var errStuck = errors.New("core has not returned for a minute")

// watchdog runs the calls of core, and tracks the owner of core's current work.
//
// It recovers panics. Running out of memory or stack kills the process instead, but takes a while. So when core works
// for the same owner at two consecutive checks, the watchdog writes a suspect record, and deletes it when core moves
// on. A leader that finds the record quarantines the owner.
type watchdog struct {
	mu        sync.Mutex
	work      core.Work
	hook      core.Tracer
	timer     *time.Timer
	w         *writer   // nil between calls
	waiters   []*waiter // of the current step
	checks    int
	lastOwner core.Owner // at the last check
	suspect   core.Owner // in the suspect record; zero if there is none
	stuck     bool       // the call was given up
}

func (d *watchdog) trace(work core.Work) {
	d.mu.Lock()
	d.work = work
	d.mu.Unlock()
	if d.hook != nil {
		d.hook(work)
	}
}

// guard runs a call of core for the given requests, and returns its failure or nil.
func (d *watchdog) guard(w *writer, waiters []*waiter, call func()) (f *failure) {
	d.mu.Lock()
	d.w, d.waiters, d.checks, d.work, d.lastOwner, d.hook = w, waiters, 0, core.Work{}, core.Owner{}, w.e.opts.OnWork
	if d.timer == nil {
		d.timer = time.AfterFunc(watchdogInterval, d.check)
	} else {
		d.timer.Reset(watchdogInterval)
	}
	d.mu.Unlock()
	defer func() {
		value := recover()
		d.mu.Lock()
		defer d.mu.Unlock()
		d.timer.Stop()
		if d.stuck {
			f = &failure{cause: errStuck} // its waiters were handed over
			return
		}
		d.setSuspect(core.Work{})
		d.w, d.waiters = nil, nil
		if value != nil {
			f = &failure{work: d.work, cause: fmt.Errorf("panic: %v", value), stack: debug.Stack(), waiters: waiters}
		}
	}()
	call()
	return nil
}

// check runs periodically during a call of core. It updates the suspect record, and fails the call once it is stuck.
func (d *watchdog) check() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.w == nil || d.stuck {
		return
	}
	d.checks++
	if d.checks >= maxWatchdogChecks {
		d.stuck = true
		d.w.push(effects{end: &failure{work: d.work, cause: errStuck, stack: allStacks()}, waiters: d.waiters})
		return
	}
	if d.work.Owner == d.lastOwner {
		d.setSuspect(d.work)
	} else {
		d.setSuspect(core.Work{})
	}
	d.lastOwner = d.work.Owner
	d.timer.Reset(watchdogInterval)
}

// setSuspect writes the suspect record for the owner of some work, or deletes it if there is no owner.
func (d *watchdog) setSuspect(work core.Work) {
	if work.Owner == d.suspect {
		return
	}
	d.suspect = work.Owner
	write := core.Write{Key: record.KeySuspect}
	if work.Owner != (core.Owner{}) {
		write.Record = &record.Quarantine{Kind: string(work.Kind), Name: work.Name, At: d.w.e.now().UnixMilli(),
			Reason: fmt.Sprintf("the leader died while %s, perhaps out of memory", work.Activity)}
	}
	d.w.push(effects{ready: core.Ready{Writes: []core.Write{write}}})
}

func (d *watchdog) isStuck() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stuck
}
