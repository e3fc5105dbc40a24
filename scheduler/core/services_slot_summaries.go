package core

import "github.com/perigee-sched/perigee/scheduler/core/reconcile"

// slotSummary is enough to reconcile most instances. Every update of a task reconciles its service, and reading the
// tasks of all instances from all over memory would be most of that cost, so job.summaries caches them in one array.
type slotSummary struct {
	phase   slotPhase
	version reconcile.Version // of its only task
}

type slotPhase uint8

const (
	slotUnknown  slotPhase = iota // not cached
	slotEmpty                     // no live task
	slotStarting                  // its only task should stay, and has yet to serve
	slotSteady                    // its only task should stay, and serves
	slotStopping                  // its only task is being stopped
	slotDraining                  // the same, after an optional drain
	slotChanging                  // several tasks, or one that is marked, unready, unreachable or overlapped
)

func (s *slot) summarize() slotSummary {
	if len(s.live) == 0 {
		return slotSummary{phase: slotEmpty}
	}
	switch t := s.live[0]; {
	case len(s.live) == 1 && t.rec.Waits.GetOptionalDrain() != 0 && t.rec.State != taskUnreachable:
		return slotSummary{slotDraining, t.class.version()}
	case len(s.live) > 1, t.rec.Replace, t.rec.Overlapped, t.rec.State == taskUnreachable:
		return slotSummary{phase: slotChanging}
	case t.stopping():
		return slotSummary{slotStopping, t.class.version()}
	case t.rec.Ready:
		return slotSummary{slotSteady, t.class.version()}
	case t.rec.ReadyAt != 0:
		return slotSummary{phase: slotChanging}
	default:
		return slotSummary{slotStarting, t.class.version()}
	}
}

func (j *job) summaryOf(instance uint32) slotSummary {
	if int(instance) >= len(j.summaries) || j.summaries[instance].phase == slotUnknown {
		summary := j.slot(instance).summarize()
		j.summaries[instance] = summary
	}
	return j.summaries[instance]
}

// steadyOn reports whether an instance is steady, and on which version.
func (j *job) steadyOn(instance uint32) (version reconcile.Version, isSteady bool) {
	summary := j.summaryOf(instance)
	return summary.version, summary.phase == slotSteady
}

// isReadyOn reports whether an instance has a ready task of a version.
func (j *job) isReadyOn(instance uint32, version reconcile.Version) bool {
	summary := j.summaryOf(instance)
	if summary.phase == slotChanging {
		return j.slots[instance].ready(version) != nil
	}
	return summary == slotSummary{slotSteady, version}
}

// placedInstances counts the instances with a launched task.
func (j *job) placedInstances() int {
	n := j.siblings.Len()
	for i, s := range j.slots {
		if j.summaryOf(uint32(i)).phase != slotChanging {
			continue
		}
		launched := 0
		for _, t := range s.live {
			if t.launched() {
				launched++
			}
		}
		n -= max(launched-1, 0)
	}
	return n
}

// clearSummary forgets the summary of a task's instance, because the task changes or is new.
func (j *job) clearSummary(t *task) {
	if t.run == nil && int(t.rec.Instance) < len(j.summaries) {
		j.summaries[t.rec.Instance] = slotSummary{}
	}
}
