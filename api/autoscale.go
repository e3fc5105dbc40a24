package api

import (
	"fmt"
	"math"
	"time"
)

// Autoscale sets the number of instances of a service from its load. It needs `cpu`, `query` or both, and the signal
// with the highest demand wins.
type Autoscale struct {
	// Minimum number of instances; 1 by default. 0 needs `query`, since a service without instances uses no CPU.
	Min *int `json:"min,omitempty"`
	Max int  `json:"max"` // maximum number of instances
	// Target CPU utilization of ready instances, as a percentage of the CPUs that they request: `70%`.
	CPU Portion `json:"cpu,omitempty"`
	// A query to the Prometheus of the setting `autoscale.prometheus.url`, such as the length of a queue.
	Query *AutoscaleQuery `json:"query,omitempty"`
	// Stabilization window: the service scales down only to the highest demand during this time; 5m by default.
	ScaleDownDelay *Duration `json:"scale_down_delay,omitempty" otherwise:"cooldown,stabilization_window"`
}

// AutoscaleQuery measures the load of a whole service.
type AutoscaleQuery struct {
	// PromQL expression that returns one number, which is not negative.
	PromQL string `json:"promql" mask:"none"`
	// How much of that number one instance handles.
	PerInstance float64 `json:"per_instance" otherwise:"target,threshold"`
}

const (
	// DefaultScaleDownDelay is the default of Autoscale.ScaleDownDelay.
	DefaultScaleDownDelay = Duration(5 * time.Minute)
	// DefaultManualScale is how long a manual scale overrides autoscaling, unless its request has a duration.
	DefaultManualScale = time.Hour

	maxPromQL = 8 << 10
)

// Autoscaling is what the autoscaler has recorded about a service.
type Autoscaling struct {
	Min int `json:"min"` // minimum number of instances
	Max int `json:"max"` // maximum number of instances
	// When the autoscaler last changed the number of instances; absent until it has.
	ScaledAt *time.Time `json:"scaled_at,omitempty"`
	Decision string     `json:"decision,omitempty"` // that change with its arithmetic, for people
	// What keeps the service below its demand; absent if nothing does.
	Limit        AutoscaleLimit `json:"limit,omitempty"`
	LimitMessage string         `json:"limit_message,omitempty"` // details of `limit`, for people
	// Why a signal is missing, stale or invalid. The service does not scale down meanwhile.
	Problem string `json:"problem,omitempty"`
	// When a manual scale stops overriding the autoscaler; absent if none does.
	ManualUntil *time.Time `json:"manual_until,omitempty"`
}

// AutoscaleLimit is what keeps an autoscaled service below its demand.
type AutoscaleLimit string

// The limits of autoscaling.
const (
	AutoscaleLimitMax     AutoscaleLimit = "max"     // the service has autoscale.max instances
	AutoscaleLimitQuota   AutoscaleLimit = "quota"   // the team's quota, or a limit of the scheduler, allows no more
	AutoscaleLimitCluster AutoscaleLimit = "cluster" // no agent can take the pending instances
)

// AutoscaleEvaluation is the leader's latest evaluation of an autoscaled service.
type AutoscaleEvaluation struct {
	At        time.Time `json:"at"`        // when the signals were read
	Instances int       `json:"instances"` // how many instances the autoscaler wants
	// Highest demand of the signals in instances, before rounding and limits; absent if no signal has data.
	Demand  *float64 `json:"demand,omitempty"`
	Message string   `json:"message"` // the arithmetic, for people
}

// MinInstances returns Min, or its default.
func (a *Autoscale) MinInstances() int { return *orDefault(a.Min, 1) }

// Clamp returns the number of instances within min and max that is closest to n.
func (a *Autoscale) Clamp(n int) int { return min(max(n, a.MinInstances()), a.Max) }

// Utilization returns CPU as a fraction, or 0 if it is not set.
func (a *Autoscale) Utilization() float64 {
	percent, _, _ := a.CPU.parse()
	return percent / 100
}

// InitialInstances returns how many instances a new service has, unless it is per-agent. An autoscaled one has at least
// one, so that its first deploy proves that it can start.
func (s *Spec) InitialInstances() int {
	if s.Autoscale != nil {
		return s.Autoscale.Clamp(1)
	}
	return *orDefault(s.Instances, 1)
}

func (a *Autoscale) withDefaults() *Autoscale {
	a = cloneOrNew(a)
	a.Min = orDefault(a.Min, 1)
	a.ScaleDownDelay = orDefault(a.ScaleDownDelay, DefaultScaleDownDelay)
	return a
}

func (p *problems) checkAutoscale(s Spec) {
	a := s.Autoscale
	if a == nil {
		return
	}
	if s.Kind != KindService {
		p.forbid(true, "autoscale", "only a service has instances")
		return
	}
	p.forbid(s.PerAgent, "autoscale", "with per_agent, each matching agent has one instance")
	p.forbid(s.IsStateful(), "autoscale",
		"instances with persistent volumes keep data, and are not interchangeable; use perigee scale")
	p.forbid(s.Instances != nil, "instances", "autoscale sets the number of instances; use autoscale.min")
	p.checkRange("autoscale.min", a.MinInstances(), 0, MaxInstances)
	if a.Max == 0 {
		p.add("autoscale.max", nil, "is missing or 0: write the highest number of instances that the service may have")
	} else {
		p.checkRange("autoscale.max", a.Max, min(max(a.MinInstances(), 1), MaxInstances), MaxInstances)
	}
	if percent, isPercent, _ := a.CPU.parse(); a.CPU != "" && (!isPercent || percent < 1 || percent > 100) {
		p.add("autoscale.cpu", string(a.CPU), "is %s: it must be a percentage from 1%% to 100%%, such as 70%%", a.CPU)
	}
	switch {
	case a.Query != nil:
		p.checkRequired("autoscale.query.promql", a.Query.PromQL, maxPromQL)
		if n := a.Query.PerInstance; !(n > 0) || math.IsInf(n, 0) {
			p.add("autoscale.query.per_instance", fmt.Sprint(n),
				"is missing or not above 0: write how much of the query's value one instance handles")
		}
	case a.CPU == "":
		p.add("autoscale", nil, "has no signal: set cpu, query or both")
	case a.MinInstances() == 0:
		p.add("autoscale.min", 0, "is 0, but a service without instances uses no CPU, and would never scale up: "+
			"raise it, or add a query")
	}
	p.checkDuration("autoscale.scale_down_delay", *orDefault(a.ScaleDownDelay, 0), 0, day)
}
