package sim

import (
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// steer lets a user act on a service's deploys, whatever their state.
func (u *users) steer(job string) {
	rng := u.w.rng
	if r := u.w.journal.rollout(job); r.GetPhase() == record.RolloutPhase_ROLLOUT_PHASE_KEEPING && u.w.chance(4) {
		u.submit(core.RollBack{Job: job})
		return
	}
	switch rng.IntN(10) {
	case 0:
		u.submit(core.RollBack{
			Job: job, To: uint32(max(0, rng.IntN(5)-2)), Supersede: u.w.chance(2), IfMatch: u.revision(job),
		})
	case 1:
		u.submit(core.Bounce{Job: job, Incremental: u.w.chance(2)})
	case 2, 4:
		u.submit(core.RestartInstance{Job: job, Instance: uint32(rng.IntN(4)), Reason: "sim"})
	case 3:
		u.submit(core.SkipHealth{Job: job, Until: u.randomExpiry()})
	case 5:
		u.deployInPlace(job)
	default:
		action := core.Steer(1 + rng.IntN(int(core.SteerPulse)))
		u.submit(core.SteerDeploy{Job: job, Action: action, Reason: "sim", Full: u.w.chance(2)})
	}
}

// deployGroup deploys some services one after the other, or cancels such a group.
func (u *users) deployGroup() {
	if g := u.anyGroup(); g != "" && u.w.chance(2) {
		u.submit(core.CancelGroup{ID: g, Reason: "sim"})
		return
	}
	first := u.w.rng.IntN(services)
	op := core.PutGroup{Supersede: u.w.chance(2)}
	for i := range 1 + u.w.rng.IntN(3) {
		spec := u.service(serviceName((first + i) % services))
		op.Jobs = append(op.Jobs, expand(spec))
	}
	u.submit(op)
}

// anyGroup returns a group in progress, "" if there is none.
func (u *users) anyGroup() string {
	id := ""
	for _, g := range u.w.journal.groups() {
		if !g.State.Terminal() {
			id = max(id, g.Id)
		}
	}
	return id
}

// deployInPlace redeploys a service with different owners, which restarts no task.
func (u *users) deployInPlace(job string) {
	j := u.w.journal.job(job)
	if j == nil {
		u.submit(u.put(u.service(job)))
		return
	}
	spec, err := api.ParseSpec(u.w.journal.deploy(job, j.Deploy).Spec)
	if err != nil {
		panic(err)
	}
	spec.Owners = []string{[]string{"ann", "bob", "eve"}[u.w.rng.IntN(3)]}
	u.submit(u.put(spec))
}

// unblockInterval is how often users check for waiting deploys, once all faults have ended.
const unblockInterval = 20 * time.Second

// unblockDeploys continues every deploy that waits for a user. A paused deploy is resumed once, and cancelled if it
// pauses again.
func (u *users) unblockDeploys() {
	if u.w.now.Before(u.nextUnblock) || u.w.leader() == nil {
		return
	}
	u.nextUnblock = u.w.now.Add(unblockInterval)
	u.activateAll()
	u.liftRestrictions()
	u.chooseVolumes()
	u.moveIntruders()
	stop, _ := u.w.journal.decoded[record.StopKey(string(api.WorkCrons))].(*record.Stop)
	if u.w.has(withWorkflows) && (stop == nil || stop.Until != 0) { // so that everything ends
		u.submit(core.StopWork{Kinds: []api.Work{api.WorkCrons}, Reason: "all is calm"})
	}
	for _, j := range u.w.journal.jobs() {
		r := u.w.journal.rollout(j.Key)
		if r == nil || j.Paused || r.Phase == record.RolloutPhase_ROLLOUT_PHASE_KEEPING {
			continue
		}
		op := core.SteerDeploy{Job: j.Key, Number: r.Deploy, Reason: "all is calm"}
		switch pulse := u.w.checks.specOf(u.w.journal.deploy(j.Key, r.Deploy)).Update.Pulse; {
		case r.IsPaused() && u.resumed[slot{j.Key, r.Deploy}]:
			op.Action = core.SteerCancel
		case r.IsPaused():
			op.Action = core.SteerResume
			u.resumed[slot{j.Key, r.Deploy}] = true
		case r.Phase == record.RolloutPhase_ROLLOUT_PHASE_PROMOTION && !r.PulseMissed:
			op.Action = core.SteerPromote
		case pulse > 0 && r.Phase != record.RolloutPhase_ROLLOUT_PHASE_RETURNING:
			op.Action = core.SteerPulse
		default:
			continue
		}
		u.submit(op)
	}
}
