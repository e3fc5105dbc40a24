package core

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/preflight"
)

// preemptionWait is why a job's task has last been kept from preempting. Each attempt to preempt renews it.
type preemptionWait struct {
	reason string
	until  int64 // Unix ms
}

// couldStartOn reports whether a task could get its secrets and images on an agent, so that preempting would help it.
func (pr *preemption) couldStartOn(t *task, agent string) bool {
	spec := t.class.spec
	stop := preflight.Stop{
		UsesVault:  len(spec.SecretsIn(api.StoreVault)) > 0,
		UsesImages: spec.NeedsImages(),
		HasImages:  true,
	}
	for _, p := range spec.InImages() {
		stop.HasImages = stop.HasImages && pr.placer.HasRunImage(agent, api.ImageDigest(*p.Image))
	}
	problem, works := pr.runPreflights(stop, t.class)
	if problem != "" {
		t.class.preemptionWait = preemptionWait{
			reason: "task preempts nothing, since it could not start: " + problem,
			until:  pr.now + 2*preflight.Interval,
		}
	}
	return works
}

// reasonAt returns the reason, or "" once it has expired.
func (w preemptionWait) reasonAt(now int64) string {
	if now >= w.until {
		return ""
	}
	return w.reason
}

// describePreemptionWait returns which outage keeps a job's tasks from preempting, or "".
func (s *state) describePreemptionWait(j *job) string {
	for _, d := range j.deploys {
		if reason := d.class.preemptionWait.reasonAt(s.now); reason != "" && !d.class.isImageGone {
			s.touchAt(j, d.class.preemptionWait.until)
			return reason
		}
	}
	return ""
}
