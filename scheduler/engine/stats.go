package engine

import (
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Stats counts the engine's activity, for metrics. Counters only grow.
type Stats struct {
	Inputs     atomic.Uint64 // events and requests
	Launches   atomic.Uint64
	Kills      atomic.Uint64
	Acks       atomic.Uint64
	Declines   atomic.Uint64
	Revives    atomic.Uint64
	Reconciles atomic.Uint64 // RECONCILE calls
	Failures   atomic.Uint64 // steps and loads that were discarded
	unknown    atomic.Uint64
	OnStep     func(time.Duration) // called with each step's duration; may be nil
	OnAppend   func(time.Duration) // called with each append's duration
	OnBatched  func(steps int)     // called with the number of steps in each append
	OnEvent    func(typ string)    // called with each durable event's type
	OnStarted  func(*record.Task)  // called with each task that has completed its startup
}

// UnknownOutcomes returns how often the outcome of an append had to be queried.
func (s *Stats) UnknownOutcomes() uint64 { return s.unknown.Load() }

func (s *Stats) recordStep(inputs int, elapsed time.Duration) {
	s.Inputs.Add(uint64(inputs))
	if s.OnStep != nil {
		s.OnStep(elapsed)
	}
}

func (s *Stats) recordAppend(steps int, elapsed time.Duration) {
	if s.OnAppend != nil {
		s.OnAppend(elapsed)
	}
	if s.OnBatched != nil {
		s.OnBatched(steps)
	}
}

func (s *Stats) recordEvents(events []Published) {
	if s.OnEvent != nil {
		for _, p := range events {
			s.OnEvent(p.Event.Type)
		}
	}
}

func (s *Stats) recordStarted(tasks []*record.Task) {
	if s.OnStarted != nil {
		for _, t := range tasks {
			s.OnStarted(t)
		}
	}
}

func (s *Stats) recordCalls(calls []core.Call) {
	for _, call := range calls {
		switch call := call.(type) {
		case core.Accept:
			s.Launches.Add(uint64(len(call.Launches)))
		case core.Kill, core.ForceKill:
			s.Kills.Add(1)
		case core.Acknowledge:
			s.Acks.Add(1)
		case core.Decline:
			s.Declines.Add(uint64(len(call.Offers)))
		case core.Revive:
			s.Revives.Add(1)
		case core.Reconcile:
			s.Reconciles.Add(1)
		}
	}
}
