// Package policy decides how many instances an autoscaled service should have. It is pure: the time, the signals and
// the recent recommendations are inputs.
//
// The rules follow Kubernetes's HorizontalPodAutoscaler: a tolerance, an immediate scale-up, and a stabilization window
// for a scale-down. A recommendation from incomplete data is the current number of instances, so a service scales down
// only after a whole window of complete data.
package policy

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// tolerance is how far the demand may differ from the number of instances, as a fraction of it, without a change.
const tolerance = 0.1

// Input is a service and its signals at one time.
type Input struct {
	Now       time.Time
	Spec      *api.Autoscale // with defaults
	Instances int
	// Unready lists the instances that do not serve, in ascending order.
	Unready []int
	// Deploying prevents a scale-down, which would stop the old instances first, and leave the load to a canary.
	Deploying bool
	CPU       CPU // ignored without Spec.CPU
	// UnreadyCPU is the usage of the instances that have served, and fail their readiness check.
	UnreadyCPU CPU
	Query      Query // ignored without Spec.Query
}

// cpuWithOverloaded returns the CPU usage to scale by. Overload makes instances unready, so they count for a scale-up.
// They never count for a scale-down, because they idle while a dependency is down.
func (in Input) cpuWithOverloaded() CPU {
	all := in.CPU
	all.Measured += in.UnreadyCPU.Measured
	all.Utilization += in.UnreadyCPU.Utilization
	if all.Utilization > in.Spec.Utilization()*float64(in.Instances) {
		return all
	}
	return in.CPU
}

// Decision is the result of the policy.
type Decision struct {
	Instances int
	// Demand is the highest demand of the signals, in instances; nil if none has data.
	Demand *float64
	// Reason has the arithmetic.
	Reason string
	// OverMax says by how much the demand exceeds the maximum; "" if it does not.
	OverMax string
	// Problem says why data is missing, stale or invalid; "" if it is not.
	Problem string
}

// Window has the recommendations that can still be the highest of a stabilization window, the oldest and highest first.
// An empty one starts with the current number of instances, so a new leader waits before it scales down.
type Window []recommendation

type recommendation struct {
	at        time.Time
	instances int
}

// Decide returns the decision, and the window for the next one. It does not modify w.
func Decide(in Input, w Window) (Decision, Window) {
	var d Decision
	var texts, problems []string
	recommended := 0
	in.CPU = in.cpuWithOverloaded()
	for _, s := range in.signals() {
		recommended, texts = max(recommended, s.recommend(in.Instances)), append(texts, s.text)
		if s.problem != "" {
			problems = append(problems, s.problem)
		}
		if s.hasData && (d.Demand == nil || s.demand > *d.Demand) {
			d.Demand = &s.demand
		}
	}
	if recommended > in.Spec.Max && d.Demand != nil && *d.Demand > float64(in.Spec.Max) {
		d.OverMax = fmt.Sprintf("the demand is %s instances, and autoscale.max is %d", number(*d.Demand), in.Spec.Max)
	}
	d.Problem = strings.Join(problems, "; ")

	w = w.add(in, recommended)
	stable := max(recommended, min(w[0].instances, in.Instances))
	d.Instances = in.Spec.Clamp(stable)
	switch {
	case d.Instances < stable:
		texts = append(texts, fmt.Sprintf("autoscale.max is %d", in.Spec.Max))
	case d.Instances > stable, d.Instances > recommended && d.Instances == in.Spec.MinInstances():
		texts = append(texts, fmt.Sprintf("autoscale.min is %d", in.Spec.MinInstances()))
	case stable > recommended:
		texts = append(texts, fmt.Sprintf("scale_down_delay keeps %d for up to %s more", stable,
			api.Duration(max(w[0].at.Add(in.Spec.ScaleDownDelay.Std()).Sub(in.Now).Round(time.Second), time.Second))))
	case d.Problem != "":
		texts = append(texts, "it does not scale down without complete data")
	case stable == in.Instances && d.Demand != nil && roundUp(*d.Demand) != stable && in.hasAllData():
		texts = append(texts, fmt.Sprintf("that is within the tolerance for %d", stable))
	}
	if n, reason := in.safeSize(d.Instances); n != d.Instances {
		d.Instances, texts = n, append(texts, reason)
	}
	d.Reason = strings.Join(texts, "; ")
	return d, w
}

// safeSize returns how many instances to keep in place of a wanted number, and why. The highest instances stop first,
// so unready ones below them must not count as capacity.
func (in Input) safeSize(wanted int) (int, string) {
	if wanted >= in.Instances {
		return wanted, ""
	}
	if in.Deploying {
		return in.Instances, "it does not scale down during a deploy"
	}
	n, ready := 0, min(wanted, in.Instances-len(in.Unready))
	for unready := in.Unready; ready > 0; n++ {
		if len(unready) > 0 && unready[0] == n {
			unready = unready[1:]
		} else {
			ready--
		}
	}
	if n <= wanted {
		return wanted, ""
	}
	return n, fmt.Sprintf("it keeps %d, since instance %d is not ready", n, in.Unready[0])
}

// add returns the window with a new recommendation, and without those that have expired or can never be the highest.
func (w Window) add(in Input, instances int) Window {
	if len(w) == 0 {
		w = Window{{in.Now, in.Instances}}
	}
	kept := slices.DeleteFunc(slices.Clone(w), func(r recommendation) bool {
		return r.instances <= instances || in.Now.Sub(r.at) >= in.Spec.ScaleDownDelay.Std()
	})
	return append(kept, recommendation{in.Now, instances})
}

// roundUp returns the instances for a demand, ignoring the errors of floating-point arithmetic.
func roundUp(demand float64) int {
	if demand <= 0 {
		return 0
	}
	return max(int(min(math.Ceil(demand-1e-9), api.MaxInstances+1)), 1)
}

// number formats a value for people.
func number(v float64) string {
	if v != 0 && v < 0.01 || v >= 1e15 {
		return strconv.FormatFloat(v, 'g', 3, 64)
	}
	return strconv.FormatFloat(math.Round(v*100)/100, 'f', -1, 64)
}
