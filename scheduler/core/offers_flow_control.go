package core

import (
	"fmt"
)

// Flow control toward the Mesos master. Launches, kills and queries each have a window, so that none starves the
// others. Work that does not fit stays in core, where it can still be reordered or cancelled.

// CallLoad is the work that calls cause for the master, in tasks.
type CallLoad struct{ Launches, Kills, Queries int }

// LoadOf returns the load of a call. It is zero for calls that flow control never delays.
func LoadOf(c Call) CallLoad {
	switch c := c.(type) {
	case Accept:
		return CallLoad{Launches: len(c.Launches) + len(c.Operations)}
	case Kill, ForceKill:
		return CallLoad{Kills: 1}
	case Reconcile:
		if len(c.Tasks) == 0 {
			return CallLoad{Queries: maxImplicitTasks} // fills any window
		}
		return CallLoad{Queries: len(c.Tasks)}
	}
	return CallLoad{}
}

// Plus returns the sum of two loads.
func (l CallLoad) Plus(o CallLoad) CallLoad {
	return CallLoad{l.Launches + o.Launches, l.Kills + o.Kills, l.Queries + o.Queries}
}

// Responded reports how fast the master responds. The driver reports the load of each call once, unless the
// subscription ends first. While a response is overdue, it also reports the time so far, every second.
type Responded struct {
	Load CallLoad // of the calls that have completed
	Took int64    // the longest time since the driver was given one of the calls, ms
}

func (Responded) isInput() {}

const (
	// InitialWindow is the value of Subscribed.Window for a real master.
	InitialWindow = 128
	// A window stays between its initial size divided by maxShrink, and that times maxGrowth.
	maxShrink, maxGrowth = 8, 32
	// queriesPerLaunch is how much larger the window for queries is, since they are cheaper.
	queriesPerLaunch = 4
	// targetResponse is the response time above which windows shrink, in ms. They grow below half of it. It is far
	// below the 10 s after which agents resend unacknowledged updates.
	targetResponse = 500
	// windowExpiry is how long a window keeps its growth without being full, in ms. The master may be slower by then.
	windowExpiry = 10_000
	// responseExpiry is how long a response time is reported unless a longer one follows, in ms.
	responseExpiry = 5_000
	// unlimited is the room in the windows of a subscription without flow control.
	unlimited = 1 << 30
)

// window limits the tasks in calls of one kind that await a response.
type window struct {
	initial  int // 0 without flow control
	size     int
	inFlight int
	ceiling  int   // twice the size at which it was last full: only a window that is used grows
	fullAt   int64 // Unix ms
}

func newWindow(initial int) window { return window{initial: initial, size: initial, ceiling: initial} }

// room returns how many more tasks may be sent.
func (w *window) room() int {
	if w.initial == 0 {
		return unlimited
	}
	return max(w.size-w.inFlight, 0)
}

// isOpen reports whether there is room for a batch. Refilling after each response would send one task in each call.
func (w *window) isOpen() bool { return w.room() > w.size/4 }

func (w *window) add(n int, now int64) {
	w.inFlight += n
	if n > 0 && !w.isOpen() {
		w.ceiling, w.fullAt = min(2*w.size, maxGrowth*w.initial), now
	}
}

func (w *window) complete(n int, took int64) {
	w.inFlight = max(w.inFlight-n, 0)
	if took <= targetResponse/2 {
		w.size = max(w.size, min(w.size+n, max(w.ceiling, w.initial)))
	}
}

func (w *window) shrink(factor float64) {
	w.size = max(int(float64(w.size)*factor), (w.initial+maxShrink-1)/maxShrink)
	w.ceiling = w.size
}

func (w *window) expire(now int64) {
	if now >= w.fullAt+windowExpiry {
		w.size, w.ceiling = min(w.size, w.initial), w.initial
	}
}

// windows is the flow control of one subscription.
type windows struct {
	launches, kills, queries window

	shrunkAt int64 // Unix ms
	shrunkBy int64 // the longest response time of the calls sent before then, ms
	took     int64 // the longest recent response time, ms
	tookAt   int64 // when it was reported, Unix ms
}

func newWindows(initial int) windows {
	return windows{
		launches: newWindow(initial), kills: newWindow(initial), queries: newWindow(queriesPerLaunch * initial),
	}
}

func (w *windows) all() [3]*window { return [...]*window{&w.launches, &w.kills, &w.queries} }

func (w *windows) expire(now int64) {
	if now >= w.tookAt+responseExpiry {
		w.took = 0
	}
	for _, each := range w.all() {
		each.expire(now)
	}
}

// observe frees room, and adapts the windows. The master has one queue for everything, so a late response of any kind
// shrinks all of them, to the size at which it would have met the target.
func (w *windows) observe(e Responded, now int64) {
	if e.Took >= w.took {
		w.took, w.tookAt = e.Took, now
	}
	w.launches.complete(e.Load.Launches, e.Took)
	w.kills.complete(e.Load.Kills, e.Took)
	w.queries.complete(e.Load.Queries, e.Took)
	if e.Took <= targetResponse {
		return
	}
	if now-e.Took >= w.shrunkAt {
		w.shrunkAt, w.shrunkBy = now, targetResponse
	}
	// Calls that were in flight together count once, by the slowest.
	if e.Took > w.shrunkBy {
		for _, each := range w.all() {
			each.shrink(float64(w.shrunkBy) / float64(e.Took))
		}
		w.shrunkBy = e.Took
	}
}

// call sends a call to Mesos, and counts it as in flight.
func (s *state) call(c Call) {
	s.ready.Calls = append(s.ready.Calls, c)
	load, w := LoadOf(c), &s.mesos.windows
	w.launches.add(load.Launches, s.now)
	w.kills.add(load.Kills, s.now)
	w.queries.add(load.Queries, s.now)
}

// FlowStatus is the state of flow control toward the Mesos master.
type FlowStatus struct {
	Window, InFlight CallLoad
	QueuedKills      int
	// ResponseTime is the longest recent response time of the master, in ms; 0 if there were no calls.
	ResponseTime int64
}

// SlowReason describes a slow master and its effect. It returns "" if the master keeps up.
func (f FlowStatus) SlowReason() string {
	if f.ResponseTime < stallResponse {
		return ""
	}
	return "the Mesos master " + f.describe()
}

func (f FlowStatus) describe() string {
	if f.ResponseTime == 0 {
		return fmt.Sprintf("gets at most %d launches at a time", f.Window.Launches)
	}
	return fmt.Sprintf("takes %s to respond, and gets at most %d launches at a time",
		formatMillis(f.ResponseTime), f.Window.Launches)
}

func (s *state) flowStatus() FlowStatus {
	w := &s.mesos.windows
	return FlowStatus{
		Window:      CallLoad{w.launches.size, w.kills.size, w.queries.size},
		InFlight:    CallLoad{w.launches.inFlight, w.kills.inFlight, w.queries.inFlight},
		QueuedKills: s.mesos.kills.len, ResponseTime: w.took,
	}
}

// launchWaitReason returns why tasks that fit somewhere wait for their launch, "" if they do not.
func (o *offers) launchWaitReason() string {
	if !o.mesos.subscribed || !o.isStillThrottled(o.throttledAt) && !o.isStalled() {
		return ""
	}
	if o.paced && !o.isStalled() {
		return "waits for its turn: many tasks are starting at once, production first"
	}
	return "waits for the Mesos master, which " + o.flowStatus().describe() + ", production first"
}
