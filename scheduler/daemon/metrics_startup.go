package daemon

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// startupMetrics measures the parts of tasks' startups. It sets a callback of the engine.
func startupMetrics(e *engine.Engine) prometheus.Collector {
	seconds := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "perigee_task_startup_seconds",
		Help: "Startup time of tasks that have become ready, and of runs that have started, by part: " +
			"waiting, container, secrets, fetch, setup or ready.",
		Buckets: []float64{.01, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 300, 1800},
	}, []string{"part"})
	byPart := map[string]prometheus.Observer{}
	for _, name := range []string{api.StartupWaiting, api.StartupContainer, api.StartupSecrets, api.StartupFetch,
		api.StartupSetup, api.StartupReady} {
		byPart[name] = seconds.WithLabelValues(name)
	}
	e.Stats.OnStarted = func(t *record.Task) {
		if t.StartupStage != record.StartupStage_STARTUP_STAGE_DONE {
			return // the container's part would include the others
		}
		var buffer [6]api.StartupPart
		for _, part := range t.AppendStartup(buffer[:0], 0) {
			byPart[part.Name].Observe(part.Duration.Std().Seconds())
		}
	}
	return seconds
}
