package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// updatePorts tells placement the class whose named ports a job needs, or nil for none.
func (js *jobs) updatePorts(j *job, cl *placement.Class) {
	js.placer.ReservePorts(j.rec.Key, cl)
	js.placer.ExpireKeptPorts(j.siblings, cl)
}

// resumeKeptPorts claims the ports that instances without a launched task have left. A port's last user goes first.
func (js *jobs) resumeKeptPorts() {
	seen := map[*slot]bool{}
	for _, t := range slices.Backward(js.retention.tasks.all) {
		if t.run != nil || t.class == nil || t.rec.LaunchedAt == 0 || !t.job.rec.HasInstance(t.rec.Instance) {
			continue
		}
		if s := t.job.slot(t.rec.Instance); !seen[s] && s.launchedOn() == "" {
			seen[s] = true
			js.placer.KeepPorts(t.rec, t.class.placing)
		}
	}
}
