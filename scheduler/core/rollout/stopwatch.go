package rollout

import "github.com/perigee-sched/perigee/scheduler/record"

// All times are in ms.
const (
	// checkpointsPerDeadline bounds the time that a failover gives back, as a fraction of the deadline.
	checkpointsPerDeadline = 10
	minCheckpointInterval  = 10_000
	// minRemaining is left after an interruption, since tasks need time to start or to report.
	minRemaining = 30_000
	// faultPoll is how often a stopped change looks for the end of a fault.
	faultPoll = 5_000
	// unjudgedDivisor divides the deadline into the time that Mesos gets beyond it to judge an agent. By default it
	// takes as long as the deadline for that, and a lost machine should fail no change.
	unjudgedDivisor = 5
)

// Clock is the time, and since when the leader could have seen progress. Times are Unix ms.
type Clock struct {
	Now int64
	// HasMaster means that the leader is subscribed to Mesos. No time counts without that.
	HasMaster bool
	// ObservedSince is when it subscribed, or the clock last jumped.
	ObservedSince int64
	// CountsFrom is no earlier, and also leaves out the time for which the master has held the job up since
	// Deadline.SavedAt.
	CountsFrom int64
}

// Deadline is the stopwatch of a deploy, rollback or scaling.
type Deadline struct {
	ProgressAt int64             // when it last started from 0
	Watch      *record.Stopwatch // may be nil
	Limit      int64
}

// ExtraTime returns how much longer than a deadline a change waits for a blocker.
func ExtraTime(b Blocker, deadline int64) int64 {
	if b == Unjudged {
		return deadline / unjudgedDivisor
	}
	return 0
}

// saved returns the last reading, which may be nil.
func (d Deadline) saved() *record.Stopwatch {
	if d.Watch.GetAt() < d.ProgressAt {
		return nil
	}
	return d.Watch
}

// SavedAt returns when the stopwatch was last read or started.
func (d Deadline) SavedAt() int64 { return max(d.ProgressAt, d.Watch.GetAt()) }

// StoppedBy returns None if the stopwatch runs.
func (d Deadline) StoppedBy() Blocker { return d.saved().GetStoppedBy() }

// afterInterruption limits the elapsed time, so that some is left.
func (d Deadline) afterInterruption(elapsed int64) int64 {
	return min(elapsed, d.Limit-min(minRemaining, d.Limit/2))
}

// DueAt returns when a running stopwatch reaches the limit.
func (d Deadline) DueAt(c Clock) int64 {
	elapsed := d.saved().GetElapsed()
	if c.ObservedSince > d.SavedAt() {
		elapsed = d.afterInterruption(elapsed)
	}
	from := max(d.SavedAt(), c.CountsFrom)
	if !c.HasMaster || d.SavedAt() > c.Now {
		from = c.Now
	}
	return from + d.Limit - elapsed
}

// IsOver reports whether the change is out of time.
func (d Deadline) IsOver(c Clock) bool {
	return c.HasMaster && d.StoppedBy() == None && d.DueAt(c) <= c.Now
}

func (d Deadline) checkpointAt(c Clock) int64 {
	return max(d.SavedAt(), c.CountsFrom) + max(d.Limit/checkpointsPerDeadline, minCheckpointInterval)
}

// Advance stops the stopwatch for a blocker, or lets it run for None. A leader that crashes cannot record when it did,
// so this also saves a reading at intervals, from which the next one continues.
func (d Deadline) Advance(stoppedBy Blocker, c Clock) Deadline {
	wasRunning := d.StoppedBy() == None
	hasClockGoneBack := d.SavedAt() > c.Now
	needsCheckpoint := wasRunning && c.HasMaster && d.checkpointAt(c) <= c.Now
	if stoppedBy == d.StoppedBy() && !needsCheckpoint && !hasClockGoneBack {
		return d
	}
	elapsed := d.afterInterruption(d.saved().GetElapsed())
	if wasRunning {
		elapsed = d.Limit - (d.DueAt(c) - c.Now)
	}
	d.ProgressAt = min(d.ProgressAt, c.Now)
	d.Watch = &record.Stopwatch{At: c.Now, Elapsed: max(elapsed, 0), StoppedBy: stoppedBy}
	return d
}

// WakeAt returns when to advance the stopwatch again, or 0 if only an event can change it.
func (d Deadline) WakeAt(c Clock) int64 {
	switch {
	case !c.HasMaster, BlameOf(d.StoppedBy()) == Person:
		return 0
	case d.StoppedBy() != None:
		return c.Now + faultPoll
	}
	return min(d.DueAt(c), d.checkpointAt(c))
}
