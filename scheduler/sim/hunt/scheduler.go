package hunt

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

var start = time.Date(2026, 3, 28, 12, 0, 0, 0, time.UTC)

// seedBudget is the effort after which a seed begins nothing new, so that no seed takes long.
const seedBudget = 300_000

// scheduler drives the real core as the engine does, and checks every step.
type scheduler struct {
	report  *Report
	trace   io.Writer
	mesos   *mesos
	core    *core.Core
	records map[string]core.Record // the journal
	now     int64                  // Unix ms
	wake    int64

	failure  string // the first one
	requests uint64
	effort   int // units of work of all steps, with one more for 100 bytes written
}

func (s *scheduler) tracef(format string, args ...any) { fmt.Fprintf(s.trace, format+"\n", args...) }

func (s *scheduler) fail(format string, args ...any) {
	failure := fmt.Sprintf(format, args...)
	s.tracef("FAILURE: %s", failure)
	s.failure = cmp.Or(s.failure, failure)
}

// isExhausted reports whether the seed has spent its budget.
func (s *scheduler) isExhausted() bool { return s.effort > seedBudget }

// failOver lets a new leader load the journal.
func (s *scheduler) failOver() {
	s.tracef("a new leader loads %d records", len(s.records))
	s.core = must(core.Load(config, func(yield func(string, core.Record) bool) {
		for _, key := range slices.Sorted(maps.Keys(s.records)) {
			if !yield(key, s.records[key]) {
				return
			}
		}
	}))
	s.step("the first step of a leader", maxRequestStep, core.Elected{Scheduler: "s", Incarnation: "hunt"},
		core.Connecting{})
	s.step("subscribing", maxStep, s.mesos.subscribe()...)
}

// request executes a request in a step of its own, and reports whether it was accepted.
func (s *scheduler) request(r core.Request, desc string) (core.Result, bool) {
	if op, ok := r.Op.(core.StartRuns); ok { // as the engine does
		for _, stage := range op.Stages() {
			result, _ := s.request(core.Request{Actor: r.Actor, Op: stage}, "")
			op.Staged = append(op.Staged, result.Staged...)
		}
		r.Op = op
	}
	s.requests++
	r.ID = s.requests
	name := reflect.TypeOf(r.Op).Name()
	s.tracef("%s (idempotency key: %t) %s", name, r.IdempotencyKey != "", desc)
	reply := s.step(name, maxRequestStep, r).Replies[0]
	if reply.Err != nil {
		s.tracef("  rejected: %.200s %.300s", reply.Err.Detail, fmt.Sprint(reply.Err.Fields))
		return core.Result{}, false
	}
	s.report.Accepted[name]++
	return reply.Result, true
}

// finishBacklog steps without inputs until core's backlog is done, or the seed's budget is spent.
func (s *scheduler) finishBacklog() {
	for steps := 0; steps < 200 && s.core.Backlog() > 0 && s.effort < 3*seedBudget; steps++ {
		s.now = min(max(s.now, s.wake), s.now+2000)
		s.step("a step without inputs", maxStep)
	}
}

// runRounds exchanges offers and status updates between Mesos and core for some rounds.
func (s *scheduler) runRounds(rounds int) {
	for range rounds {
		if s.effort > 2*seedBudget {
			return
		}
		s.now += 20
		if s.wake > s.now && s.wake < s.now+2000 {
			s.now = s.wake
		}
		s.step("a step without inputs", maxStep)
		s.step("offers", maxStep, s.mesos.offers()...)
		inputs, desc := s.mesos.updates()
		if len(inputs) > 0 {
			s.tracef("%d inputs from Mesos%s", len(inputs), desc)
			s.step("status updates", maxRequestStep, inputs...)
		}
	}
}

// step runs a step, checks it, and performs its effects.
func (s *scheduler) step(name string, limit Cost, inputs ...core.Input) core.Ready {
	s.now++
	ready, cost := measure(s.core, s.now, inputs)
	largest, size := "", 0
	count := func(key string, m core.Record) {
		n := proto.Size(m)
		cost.Written += n
		if len(key)+n > size {
			largest, size = key, len(key)+n
		}
	}
	for _, w := range ready.Writes {
		cost.Written += len(w.Key)
		if w.Record == nil {
			delete(s.records, w.Key)
		} else {
			s.records[w.Key] = w.Record
			count(w.Key, w.Record)
		}
	}
	for _, m := range ready.Finished {
		count(record.KeyOf(m), m)
	}
	for _, e := range ready.Events {
		count(e.Type, e)
	}
	s.wake, s.report.Peak = ready.Wake, s.report.Peak.Max(cost)
	s.effort += cost.Units + cost.Written/100
	if limit.Max(cost) != limit {
		s.fail("%s: costs %s; the bounds are %s", name, cost, limit)
	}
	if size > maxRecord {
		s.fail("%s: %.80s has %d bytes, and an entry holds %d", name, largest, size, maxRecord)
	}
	s.mesos.perform(ready.Calls)
	return ready
}

// must panics on an error, which fails the seed.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
