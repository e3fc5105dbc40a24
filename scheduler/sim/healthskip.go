package sim

import (
	mesosapi "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/api"
)

// handleMessage applies and confirms a change of skip-health.
func (x *executorProcess) handleMessage(data []byte) {
	skip, ok := api.VerifyHealthSkip(data, x.def.ExecKey)
	if !ok {
		return
	}
	x.setHealthSkip(skip)
	if x.running && !x.ending {
		x.update(mesosapi.TASK_RUNNING, "", x.lastHealthy)
	}
}

func (x *executorProcess) setHealthSkip(skip api.HealthSkip) {
	x.skipUntil, x.skipEnd = skip.Until, x.a.w.now.Add(skip.For.Std())
}

// failUnhealthy ends a task that stays unhealthy, at its first check that is not skipped.
func (x *executorProcess) failUnhealthy() {
	if x.a.w.now.Before(x.skipEnd) {
		x.after(int(x.def.Spec.Health.Interval.Millis()), x.failUnhealthy)
		return
	}
	x.exit(1)
}
