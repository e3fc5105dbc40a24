package daemon

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// flowMetrics returns the metrics of flow control toward the Mesos master.
func flowMetrics(e *engine.Engine) []prometheus.Collector {
	all := []prometheus.Collector{
		gauge("perigee_mesos_response_seconds", "Longest recent response time of the Mesos master.",
			func() float64 { return float64(e.View().Observed.Flow.ResponseTime) / 1000 }),
		gauge("perigee_mesos_queued_kills", "Kills that wait for room in their window.",
			func() float64 { return float64(e.View().Observed.Flow.QueuedKills) }),
	}
	for kind, of := range map[string]func(core.CallLoad) int{
		"launch":    func(l core.CallLoad) int { return l.Launches },
		"kill":      func(l core.CallLoad) int { return l.Kills },
		"reconcile": func(l core.CallLoad) int { return l.Queries },
	} {
		labels := prometheus.Labels{"kind": kind}
		all = append(all,
			prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "perigee_mesos_window_tasks", ConstLabels: labels,
				Help: "Limit of the tasks in calls that await a response, by kind."},
				func() float64 { return float64(of(e.View().Observed.Flow.Window)) }),
			prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "perigee_mesos_in_flight_tasks", ConstLabels: labels,
				Help: "Tasks in calls that await a response, by kind."},
				func() float64 { return float64(of(e.View().Observed.Flow.InFlight)) }))
	}
	return all
}
