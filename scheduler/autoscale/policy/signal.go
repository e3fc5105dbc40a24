package policy

import (
	"fmt"
	"math"
	"slices"

	"github.com/perigee-sched/perigee/internal/english"
)

// CPU is the CPU usage of the ready instances of a service. Those that are starting are in neither count.
type CPU struct {
	// Measured instances have a fresh measurement, and Utilization is the sum of their usage, each as a fraction of its
	// request.
	Measured    int
	Utilization float64
	// Stale instances should have a fresh measurement, but have none.
	Stale int
}

// Query is the result of a query.
type Query struct {
	Value float64
	// Problem says why there is no value, or why it may be too low if Partial is set.
	Problem string
	Partial bool
}

// signal is the demand according to one source.
type signal struct {
	demand  float64 // in instances
	hasData bool
	// upTolerance replaces tolerance for a scale-up.
	upTolerance   float64
	text, problem string
}

func (in Input) signals() (all []signal) {
	if in.Spec.CPU != "" {
		all = append(all, in.cpuSignal())
	}
	if in.Spec.Query != nil {
		all = append(all, in.querySignal())
	}
	return all
}

func (in Input) hasAllData() bool {
	return !slices.ContainsFunc(in.signals(), func(s signal) bool { return !s.hasData })
}

// recommend returns the instances that a service with n should have.
func (s signal) recommend(n int) int {
	switch {
	case s.hasData && s.demand > float64(n)*(1+s.upTolerance):
		return roundUp(s.demand)
	case s.hasData && s.problem == "" && s.demand < float64(n)*(1-tolerance):
		return roundUp(s.demand)
	}
	return n
}

// idleDemand is the CPU demand below which a service needs no instance. Even an idle process uses some CPU.
const idleDemand = 0.5

func (in Input) cpuSignal() signal {
	cpu, target, n := in.CPU, in.Spec.Utilization(), float64(in.Instances)
	// A throttled instance uses at most its request, so the tolerance must end below that.
	s := signal{upTolerance: min(tolerance, (1/target-1)/2)}
	if cpu.Stale > 0 {
		s.problem = "cpu: the usage of ready instances is missing or stale: their agents are slow, are not polled, " +
			"or report none, like clusterd 0.9.0 for Docker containers on cgroups v1; see perigee top"
	}
	switch {
	case in.Instances == 0:
		s.hasData, s.text = true, "cpu: no instances"
		return s
	case cpu.Measured == 0:
		s.text = "cpu: no ready instance has a recent measurement"
		return s
	}
	average := cpu.Utilization / float64(cpu.Measured)
	s.hasData, s.demand = true, cpu.Utilization/target
	s.text = fmt.Sprintf("cpu: %s at %s%% / %s = %s", english.Count(cpu.Measured, "instance"),
		number(math.Round(average*1000)/10), in.Spec.CPU, number(s.demand))
	// The other instances count as idle for a scale-up, and as average for a scale-down.
	if all := min(average*n/target, n); all > s.demand+1e-9 {
		s.demand = all
		s.text += fmt.Sprintf(", or %s with the %d not measured yet", number(all), in.Instances-cpu.Measured)
	}
	if s.demand < idleDemand && in.Spec.MinInstances() == 0 {
		s.demand, s.text = 0, s.text+", which is idle"
	}
	return s
}

func (in Input) querySignal() signal {
	q, perInstance := in.Query, in.Spec.Query.PerInstance
	s := signal{upTolerance: tolerance}
	if q.Problem != "" {
		s.problem = "query: " + q.Problem
	}
	switch {
	case q.Problem != "" && !q.Partial:
		s.text = s.problem
	case !(q.Value >= 0) || math.IsInf(q.Value, 0):
		s.problem = "query: its value is negative, NaN or infinite"
		s.text = fmt.Sprintf("query: %v is not a valid value", q.Value)
	default:
		s.hasData, s.demand = true, min(q.Value/perInstance, math.MaxFloat64)
		s.text = fmt.Sprintf("query: %s / %s per instance = %s", number(q.Value), number(perInstance), number(s.demand))
	}
	return s
}
