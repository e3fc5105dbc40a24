// Package hunt searches for valid requests that cost core too much. It draws requests of every kind with sizes at or
// near their limits, in combination, and checks each step of the real core. Faults and the correctness of decisions are
// left to package sim. See ../DESIGN.md.
package hunt

import (
	"fmt"
	"io"
	"runtime/debug"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// Report is the result of one seed.
type Report struct {
	// Failures lists the violated bounds, or has a panic. It is empty if all is well.
	Failures []string
	// Accepted counts the requests that core has accepted, by the type of their operation.
	Accepted map[string]int
	// Peak has the highest cost of any step.
	Peak Cost
}

// Run runs one seed, and writes each request to trace before it sends it. It reads the allocation counters of the
// process, so nothing else may run meanwhile.
func Run(seed uint64, trace io.Writer) (report *Report) {
	report = &Report{Accepted: map[string]int{}}
	defer func() {
		if cause := recover(); cause != nil {
			report.Failures = append(report.Failures, fmt.Sprintf("panic: %v\n%s", cause, debug.Stack()))
		}
	}()
	d := newDice(seed)
	s := &scheduler{report: report, trace: trace, mesos: newMesos(d), now: start.UnixMilli(),
		records: map[string]core.Record{}}
	s.failOver()
	u := &user{dice: d, scheduler: s}
	u.prepare()
	s.effort = 0
	for range actionsPerSeed {
		u.act()
	}
	s.failOver()
	return report
}
