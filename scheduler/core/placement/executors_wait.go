package placement

import "slices"

// An executor that has finished a run starts the next one of its deploy within milliseconds. A new executor occupies an
// agent for much of a second, and slows down the others there. So a queue of short runs needs few executors: with n of
// them it takes n starts plus an nth of all runs, which is minimal when both are equal.

const (
	// initialStarts is how many executors may start at a time on each agent while few have begun a run. Later, as many
	// may start as have begun. So a busy machine is not given more work because its executors start slowly.
	initialStarts = 3
	// offerDelay is how long an executor waits for the offer for its next run, in ms.
	offerDelay = 20
	// maxExecutorWait is how long runs wait while no executor becomes free, in ms.
	maxExecutorWait = 1000
)

// timings measures how long the executors of a class take to start, and how long runs occupy them. Times are in ms, and
// 0 while unknown.
type timings struct {
	start     int64 // time per start on an agent
	first     int64 // when the first run began, Unix ms
	runTime   int64 // how long a run takes
	since     int64 // when the last one ended, or the queue began, Unix ms
	longest   int64 // of the recent runs, from launch to end
	timeout   int64 // of the spec
	singleUse bool  // executors end with their run, or that is not known yet
}

// observeStart records how long the last of ahead simultaneous starts took.
func (x *timings) observeStart(now, took int64, ahead int32) {
	each := max(took/int64(max(ahead, 1)), 1)
	if x.start == 0 {
		x.start, x.first = each, now
	}
	x.start += (each - x.start) / 4
}

// observeRun records that an executor waits for another run, and how long its last one took.
func (x *timings) observeRun(now, took int64) {
	if x.runTime == 0 {
		x.runTime = took
	}
	x.runTime = max(x.runTime+(took-x.runTime)/8, 1)
	x.since, x.singleUse = now, false
}

// shouldAwaitExecutor reports whether the queued runs of a class finish sooner without another executor, judging by its
// latest runs, and until when that holds if none ends.
func (cl *Class) shouldAwaitExecutor(now, agents int64) (until int64, ok bool) {
	x, n := &cl.timings, int64(cl.running+len(cl.lingering))
	starting := int64(cl.starting)
	switch breakEven := n * n * x.start / int64(cl.waiting) / agents; {
	case !cl.reuses || x.singleUse:
		return 0, false
	case starting >= max(initialStarts*agents, n-starting):
		return now + maxExecutorWait, true // the next pass is when one has begun
	case x.start == 0, slices.ContainsFunc(cl.lingering, func(l *idleExecutor) bool { return !l.canResize(cl) }):
		return 0, false
	case x.runTime == 0:
		until = x.first + min(breakEven, maxExecutorWait)
	case x.runTime+offerDelay <= breakEven:
		until = x.since + min(breakEven, maxExecutorWait)
	}
	return until, now < until
}

// awaitExecutor reports whether a class should wait for its busy executors instead of placing more tasks in this pass,
// and schedules the retry.
func (p *Placer) awaitExecutor(cl *Class) bool {
	until, ok := cl.shouldAwaitExecutor(p.now, int64(len(p.agents)))
	if ok {
		p.retryBy(until)
	}
	return ok
}

// AwaitsBusyExecutors reports whether all queued tasks are short runs, of classes whose idle executors are fewer than
// the busy ones, and than the queued runs. More will be idle soon.
func (p *Placer) AwaitsBusyExecutors() bool {
	return p.queued > 0 && !slices.ContainsFunc(p.order, func(l *lane) bool {
		cl := l.class
		isShort := cl.timings.runTime > 0 && cl.timings.runTime < maxExecutorWait
		return l.hasDemand() && !(isShort && cl.waiting > len(cl.lingering) && cl.running > len(cl.lingering))
	})
}

// RetryAt returns when to call Pass again if nothing else happens, 0 for never.
func (p *Placer) RetryAt() int64 { return p.retryAt }
