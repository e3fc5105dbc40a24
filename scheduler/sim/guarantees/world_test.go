package guarantees

import (
	"fmt"
	"io"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// world is everything that takes part in one sequence.
type world struct {
	sequence
	clock
	cluster
	leader
	view
	user
	batch *batch    // nil in the sequences of services
	trace io.Writer // nil unless the sequence is replayed
}

func newWorld(s setting, trace io.Writer) *world {
	return &world{sequence: sequence{setting: s}, trace: trace, clock: clock{now: epoch},
		leader: leader{journal: map[string]core.Record{}},
		view:   view{upstreams: map[string]bool{}},
		user:   user{mayFail: map[version]bool{}}}
}

// violation ends a sequence, as the value of a panic.
type violation struct {
	guarantee int    // its number on the page, or 0 if the sequence could not be played
	message   string // the same for all violations of a class
}

func (w *world) fail(v violation) {
	w.tracef("VIOLATION of guarantee %d: %s", v.guarantee, v.message)
	w.traceState()
	for _, reason := range w.core.Observe().Pending[serviceKey] {
		w.tracef("  = pending: %s", reason.Summary)
	}
	panic(v)
}

func (w *world) tracef(format string, args ...any) {
	if w.trace != nil {
		fmt.Fprintf(w.trace, "%7.1fs %s\n", w.since(epoch).Seconds(), fmt.Sprintf(format, args...))
	}
}

func (w *world) traceState() {
	if w.trace == nil {
		return
	}
	w.tracef("  = %d instances wanted, %d agents free; %s", w.job.GetInstances(), count(w.agents, w.isFree),
		w.job.GetWait().Describe())
	if r := w.rollout; r != nil {
		w.tracef("  = deploy %d: %s, step %d, paused: %t", r.Deploy, r.Phase, r.Step, r.IsPaused())
	}
	for _, t := range w.tasks {
		w.tracef("  = %s", t)
	}
}

// run lets time pass, from one event to the next.
func (w *world) run(d time.Duration) {
	end := w.now.Add(d)
	w.deliver()
	for w.now.Before(end) {
		w.jumpToEarliest(end, w.mesos.Wake(), w.wake)
		w.mesos.Tick(w.now)
		w.fireTimers()
		w.deliver()
		if !w.wake.IsZero() && !w.wake.After(w.now) {
			w.step()
			w.deliver()
		}
	}
}

// deliver passes messages between Mesos, executors and core until there are none.
func (w *world) deliver() {
	const maxSteps = 1000
	for range maxSteps {
		w.performEffects()
		if len(w.inbox) == 0 {
			return
		}
		w.step()
	}
	w.fail(violation{0, "core and Mesos exchange messages without end"})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
