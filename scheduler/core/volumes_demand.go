package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// AgentOf implements placement.Reserver.
func (vs *volumes) AgentOf(queued placement.Task) string {
	t := queued.(*task)
	if v := vs.storage.byJob[t.rec.Job].anchor(t.class, t.rec.Instance); v != nil {
		return v.rec.Agent
	}
	return ""
}

// DemandOf implements placement.Reserver. An offer suffices for a launch, while operations need a current list.
func (vs *volumes) DemandOf(queued placement.Task) placement.Demand {
	t := queued.(*task)
	cl, instance, set := t.class, t.rec.Instance, vs.storage.byJob[t.rec.Job]
	d := vs.Compare(cl.placing, instance)
	switch {
	case d.Wait != "":
		return d
	case d.Agent == "":
		return vs.withChoice(d, t)
	case t.run != nil && !d.IsOneOff && vs.placer.IsDraining(vs.placer.HostOf(d.Agent)):
		d.Wait = vs.describeDrained(set.anchor(cl, instance))
		return d
	}
	d.Wait = cmp.Or(vs.restoreCheckWait(t), vs.newRuleObstacle(t, d))
	if d.Wait != "" {
		return d
	}
	busy, unconfirmed, isOffered, canGrow := t.predecessorWait(), "", true, false
	for _, spec := range cl.volumes {
		v := set.named(instance, spec.Name)
		if v == nil {
			isOffered = false
			continue
		}
		offered, _ := vs.placer.Offered(v.rec)
		g := v.goalFor(cl)
		isOffered = isOffered && v.sentAt != vs.now && offered.Size >= g.room &&
			g.forTask.Above(offered.Spare) == placement.Amounts{}
		canGrow = canGrow || offered.Size > 0 && offered.Size < g.room
		if v.borrower != nil && v.borrower != set {
			busy = v.describe("is in use by `perigee volume exec`, as job " + v.borrower.key)
		} else if vs.userOf(v) != nil {
			busy = v.describe("is in use by task " + v.rec.Task)
		}
		if !v.isKnown || v.sentAt != 0 || v.retryAt > vs.now || v.isOutdatedBy(offered) {
			unconfirmed = v.describeChange()
		}
	}
	switch anchor := set.anchor(cl, instance); {
	case isOffered:
		d.IsMet, d.Missing, d.Wait = true, placement.Amounts{}, busy
	case d.IsMet && (busy != "" || !canGrow):
		d.Wait = cmp.Or(busy, anchor.describe("is on "+anchor.rec.Host+", and Mesos has not offered it yet"))
	default:
		d.IsMet, d.Wait = false, unconfirmed
	}
	return d
}

// newRuleObstacle describes a rule that a deploy adds, and that its task would break on its volumes, or returns "".
// No stop has checked that for an instance that was paused or has crashed.
func (vs *volumes) newRuleObstacle(t *task, d placement.Demand) string {
	r := t.job.rollout
	if r == nil || r.fallback() == nil || t.class.version() != r.deploy.class.version() || t.predecessorWait() != "" {
		return ""
	}
	for _, v := range vs.storage.byJob[t.rec.Job].attached(t.rec.Instance) {
		if v.resident == nil || v.rec.Agent != d.Agent || v.rec.Task == "" {
			continue // a new volume was placed under the rules
		}
		old := r.fallback().class
		if last := vs.taskByID[v.rec.Task]; last != nil && last.job == t.job && last.class != nil {
			old = last.class
		}
		return vs.placer.NewRuleObstacle(old.placing, t.class.placing, v.resident, d)
	}
	return ""
}

// Compare implements placement.Reserver.
func (vs *volumes) Compare(placing *placement.Class, instance uint32) placement.Demand {
	cl, set := vs.jobByKey[placing.Job].deploy(placing.Deploy).class, vs.storage.byJob[placing.Job]
	d, anchor, missing := placement.Demand{Instance: instance}, set.anchor(cl, instance), set.missing(cl, instance)
	d.IsOneOff = cl.job.isOneOff()
	if anchor != nil {
		d.Agent, d.Volume, d.IsMet = anchor.rec.Agent, anchor.rec.Name, len(missing) == 0
		d.Role = anchor.rec.Role
	}
	switch returnWait := vs.returnWait(set, cl, instance); {
	case set == nil || set.compared == 0 || !vs.hasCensus():
		d.Wait = "waits for the Mesos master to list its agents with their volumes"
	case returnWait != "":
		d.Wait = returnWait
	case anchor != nil && vs.agentObstacle(anchor) != "":
		d.Wait = vs.agentObstacle(anchor)
	case d.IsOneOff:
		if !d.IsMet || slices.ContainsFunc(set.attached(0), func(v *volume) bool { return !v.isLendable() }) {
			d.Wait = "its volume is not available" // and must not be created anew
		}
	case anchor != nil && vs.isDrainedFor(anchor):
		d.Wait = vs.describeDrained(anchor)
	default:
		d.Wait = vs.creationObstacle(set, cl, missing, anchor)
	}
	if set.holder(cl, instance) == nil {
		d.Missing = placing.TaskNeed()
	}
	for _, spec := range cl.volumes {
		switch v := set.named(instance, spec.Name); {
		case v != nil:
			d.Wait = cmp.Or(d.Wait, v.obstacle(spec, anchor), vs.decisionWait(v, cl))
			d.Missing = d.Missing.Plus(v.missingFor(v.goalFor(cl)))
			d.IsMet = d.IsMet && v.isKnown && v.sentAt == 0 && v.rec.State == volumeReady
		case spec.Disk != api.DiskMount:
			d.Missing.Disk += placement.SizeOf(spec)
		}
	}
	d.IsMet = d.IsMet && d.Missing == placement.Amounts{}
	return d
}

// withChoice adds what the choice of an agent depends on.
func (vs *volumes) withChoice(d placement.Demand, t *task) placement.Demand {
	d.Since = vs.since(t.rec.CreatedAt, t.rec.NotBefore)
	for _, v := range vs.storage.byJob[t.rec.Job].all {
		if v.rec.Instance == t.rec.Instance && !v.rec.IsAttached() {
			d.Avoid = v.rec.Agent
		} else if v.rec.IsAttached() && !v.isNeeded() && v.set.holder(t.class, v.rec.Instance) == v {
			d.Orphans = append(d.Orphans, v.rec.Host)
		}
	}
	if vs.areAgentsRecovering() && t.job.statefulInstances() > 1 &&
		vs.now < d.Since+placement.ChoiceTimeout(t.class.spec) {
		d.Wait = "a volume never moves, so it waits for the agents that have yet to return to the new Mesos master"
	}
	return d
}

// agentObstacle returns why the agent of a volume runs no task for it, whatever it offers, or "".
func (vs *volumes) agentObstacle(v *volume) string {
	switch isConnected := vs.isConnected(v.rec.Agent); {
	case v.rec.State == volumeLost, !isConnected && v.rec.UnreachableAt != 0:
		return v.describe(v.rec.Trouble())
	case isConnected && vs.hasChangedAddress(v):
		return v.describe(cmp.Or(v.rec.Trouble(), "is on "+v.rec.Host+", whose agent has another address now"))
	case !isConnected:
		return v.describe("is on " + v.rec.Host + ", which is disconnected from the Mesos master")
	case vs.placer.IsDeactivated(v.rec.Agent):
		return v.describe("is on " + v.rec.Host + ", which is " + placement.BarredDeactivated.String())
	}
	return ""
}

func (vs *volumes) isDrainedFor(v *volume) bool {
	return v.rec.Evicted && vs.placer.IsDraining(v.rec.Host) || vs.placer.IsEvacuated(v.rec.Host)
}

func (vs *volumes) describeDrained(v *volume) string {
	return v.describe("is on " + v.rec.Host + ", which is " + vs.placer.HoldReason(v.rec.Host))
}

// obstacle returns why no operation can make a volume match its spec, or "".
func (v *volume) obstacle(spec api.Volume, anchor *volume) string {
	switch {
	case v.rec.State == volumeLost:
		return v.describe(v.rec.Trouble())
	case v.rec.Agent != anchor.rec.Agent:
		return v.describe("is on " + v.rec.Host + ", but " + anchor.describe("is on "+anchor.rec.Host) +
			": remove one of them from the job")
	case v.rec.Mount != "" && v.rec.Size < placement.SizeOf(spec):
		return v.describe("is a mount disk of " + placement.BytesOf(v.rec.Size).String() + ", and cannot grow")
	}
	return ""
}

// predecessorWait keeps a task that has only been created to reserve resources from starting beside the old one.
func (t *task) predecessorWait() string {
	if t.run == nil && t.job.slot(t.rec.Instance).launchedOn() != "" {
		return "waits for its old task to stop"
	}
	return ""
}

func (v *volume) describeChange() string {
	if v.rec.State == volumeCreating {
		return v.describe(cmp.Or(v.rec.Problem, "is being created on "+v.rec.Host))
	}
	return v.describe(cmp.Or(v.rec.Problem, "waits for Mesos to confirm its reservation on "+v.rec.Host))
}

func (v *volume) describe(predicate string) string {
	return "its volume " + v.rec.Name + " " + predicate
}
