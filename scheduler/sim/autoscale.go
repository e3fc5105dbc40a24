package sim

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func addAutoscale(w *world, s *api.Spec) {
	low := w.rng.IntN(3) * w.scale
	s.Instances, s.Autoscale = nil, &api.Autoscale{Min: &low, Max: low + (1+w.rng.IntN(5))*w.scale,
		Query: &api.AutoscaleQuery{PromQL: "load", PerInstance: 1}}
}

// autoscale stands in for the autoscaler, with any demand at any time. Its view may be stale when core gets it.
func (u *users) autoscale() core.Op {
	w := u.w
	op := core.Autoscale{Job: u.anyService(), To: w.rng.IntN(9) * w.scale, Reason: "sim",
		Limit: pick(w, "", api.AutoscaleLimitMax), LimitMessage: "sim", Problem: pick(w, "", "sim")}
	for _, j := range recordsOf[*record.Job](w.journal.state) {
		if j.Autoscaling != nil && (j.Key == op.Job || op.Revision == 0 || w.chance(2)) {
			op.Job, op.Revision, op.From = j.Key, j.Revision, int(j.Instances)
		}
	}
	if w.chance(5) {
		return core.ResumeAutoscaling{Job: op.Job}
	}
	return op
}

// checkAutoscaling checks the number of instances of each service that the step has written.
func (d *decision) checkAutoscaling() {
	for _, wr := range d.Writes {
		j, ok := wr.Record.(*record.Job)
		if !ok || d.quarantined[j.Key] {
			continue
		}
		a, n := d.layout().targetOf(j).Autoscale, int(j.Instances)
		if (a != nil) != (j.Autoscaling != nil) {
			d.c.fail("a service is autoscaled exactly if its spec says so: %s has %v", j.Key, j.Autoscaling)
		}
		if a != nil && j.TimedScale() == nil && (n < *a.Min || n > a.Max) {
			d.c.fail("autoscaling keeps to its bounds: %s has %d instances, of %d to %d", j.Key, n, *a.Min, a.Max)
		}
		if before, _ := d.previous[wr.Key].(*record.Job); a != nil && before.GetAutoscaling() != nil {
			d.checkAutoscaled(before, j, a)
		}
	}
}

func (d *decision) checkAutoscaled(before, j *record.Job, a *api.Autoscale) {
	switches, manual, decided := 0, false, false
	for _, e := range d.Events {
		if e.Job == j.Key && slices.Contains([]string{"deploy.started", "deploy.rolling_back", "job.reverted"}, e.Type) {
			switches++
		}
	}
	for _, in := range d.inputs {
		r, _ := in.(core.Request)
		scale, _ := r.Op.(core.ScaleJob)
		decision, _ := r.Op.(core.Autoscale)
		manual, decided = manual || scale.Job == j.Key, decided || decision.Job == j.Key
	}
	kept := int(before.Instances)
	if j.TimedScale() == nil {
		kept = min(max(kept, *a.Min), a.Max)
	}
	switch {
	case manual, switches > 1, int(j.Instances) == kept:
	case !decided:
		d.c.fail("only the autoscaler and users scale an autoscaled service: %s goes from %d to %d instances",
			j.Key, before.Instances, j.Instances)
	case before.TimedScale() != nil && j.TimedScale() != nil:
		d.c.fail("a manual scale overrides autoscaling: %s goes from %d to %d instances",
			j.Key, before.Instances, j.Instances)
	default:
		d.c.w.cover("autoscaled")
		if int(j.Instances) > kept && len(d.inputs) == 1 {
			d.checkAutoscaleQuota(j)
		}
	}
}

func (d *decision) checkAutoscaleQuota(grown *record.Job) {
	l := d.layout()
	allowed := l.allowanceOf(grown.Key)
	if allowed == nil || allowed.Cpus == nil || l.isWithinWaitingDeploy(grown) {
		return
	}
	used := int64(0)
	for _, j := range l.jobs() {
		spec := l.targetOf(j)
		if spec.Kind == api.KindService && l.allowanceOf(j.Key) == allowed && !l.isQuarantined(j.Key) {
			used += placement.NeedsOf(spec.Spec).CPUs * int64(j.Instances)
		}
	}
	if used > *allowed.Cpus {
		d.c.fail("quotas hold: %s is autoscaled to %d instances, and its team has %d of %d mCPUs",
			grown.Key, grown.Instances, used, *allowed.Cpus)
	}
}

// isWithinWaitingDeploy reports whether a service needs no more CPUs than were admitted for its deploy that waits for
// update.before. Those count against the quota already.
func (l *layout) isWithinWaitingDeploy(j *record.Job) bool {
	r := l.rollout(j.Key)
	if r == nil || !r.IsBefore() {
		return false
	}
	next := l.c.specOf(l.deploy(j.Key, r.Deploy))
	admitted := placement.NeedsOf(next.Spec).CPUs * int64(next.InitialInstances())
	return placement.NeedsOf(l.targetOf(j).Spec).CPUs*int64(j.Instances) <= admitted
}
