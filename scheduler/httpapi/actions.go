package httpapi

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/allow"
	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// actionFinder lists the actions of objects for one caller, as of one view. Roles are checked as by the routes, and
// states with core's own rules. The results depend on the caller, so no cache, event or stored reply may have them.
type actionFinder struct {
	*handlerDeps
	v      *engine.View
	caller *caller
	now    int64 // Unix ms
}

func (s *handlerDeps) newActionFinder(ctx context.Context, v *engine.View) actionFinder {
	return actionFinder{handlerDeps: s, v: v, caller: callerOf(ctx), now: time.Now().UnixMilli()}
}

// states says for each operation whether an object's state lets it act.
type states map[string]bool

// permitted returns the operations that can act and whose permissions pass a check, sorted.
func (f actionFinder) permitted(all states, hasRole func(permission) bool) (actions api.Actions) {
	for id, acts := range all {
		if acts && f.permits(id, hasRole) {
			actions = append(actions, id)
		}
	}
	slices.Sort(actions)
	return actions
}

func (f actionFinder) permits(operation string, hasRole func(permission) bool) bool {
	p, isKnown := f.permissions[operation]
	if !isKnown {
		panic("there is no operation " + operation)
	}
	if denial, isDecided := f.caller.checkIdentity(p); isDecided {
		return denial == nil
	}
	return hasRole(p)
}

// forJobs returns a check of the caller's role for all these jobs.
func (f actionFinder) forJobs(jobs ...string) func(permission) bool {
	return func(p permission) bool {
		if p.scope == ofCluster {
			return f.withoutObject(p)
		}
		return !slices.ContainsFunc(jobs, func(job string) bool { return f.checkJobRole(p, f.caller, job) != nil })
	}
}

func (f actionFinder) withoutObject(p permission) bool { return f.caller.checkRole(p) == nil }

// ofCaller returns the operations that need no existing object of a team.
func (f actionFinder) ofCaller() api.Actions {
	all := states{"set-pool": true, "set-secret": true, "start-deploy": true, "grant-job": f.Issuer != nil}
	for id, p := range f.permissions {
		if p.scope == ofCluster || p.scope == ofPeer || p.scope == ofAnyTeam || p.scope == ofBody {
			all[id] = true
		}
	}
	all["step-down"] = f.Scheduler.Standby()
	all["resume-work"] = exists(f.v.Stops, func(s *record.Stop) bool { return s.IsActive(f.now) })
	all["release-quarantine"] = exists(f.v.Quarantines, func(*record.Quarantine) bool { return true })
	return f.permitted(all, f.withoutObject)
}

func exists[T any](all iter.Seq[T], matches func(T) bool) bool {
	for each := range all {
		if matches(each) {
			return true
		}
	}
	return false
}

func (f actionFinder) isHeld(work api.Work) bool {
	return exists(f.v.Stops, func(s *record.Stop) bool { return s.What == string(work) && s.IsActive(f.now) })
}

func (f actionFinder) ofAgent(a *placement.Status) api.Actions {
	s := f.v.Hold(a.Host)
	isPermanent := func(h hold.Hold) bool { return h.IsUsers() && h.Expiry() == 0 }
	isFrozen := !s.Has(hold.Drain) && slices.ContainsFunc(s.Holds, isPermanent) // a freeze would end a drain
	isVacated := s.Phase == hold.Drained && s.Kind() != hold.Maintenance        // until then, it may get a deadline
	isPresent := a.ID != ""                                                     // a held machine may be gone
	return f.permitted(states{
		"freeze-agents":       isPresent && !isFrozen,
		"drain-agents":        isPresent && !isVacated,
		"decommission-agents": isPresent && !(isVacated && s.Kind() == hold.Decommission),
		"activate-agents":     s.IsHeldByUser(),
		"dedicate-agents":     true,
		"undedicate-agents":   f.v.Dedication(a.Host) != nil,
	}, f.withoutObject)
}

func (f actionFinder) ofWebhook(w *record.Webhook) api.Actions {
	letters := func(yield func(*record.DeadLetter) bool) { f.v.DeadLetters(w.Id, "", yield) }
	awaitsRequest := func(d *record.DeadLetter) bool { return allow.RedeliverLetter(d) == nil }
	return f.permitted(states{
		"update-webhook":         true,
		"remove-webhook":         true,
		"test-webhook":           f.Webhooks != nil,
		"enable-webhook":         allow.EnableWebhook(w) == nil,
		"disable-webhook":        allow.DisableWebhook(w) == nil,
		"rotate-webhook-secret":  allow.RotateSecret(w) == nil,
		"redeliver-dead-letters": allow.Redeliver(w) == nil && exists(letters, awaitsRequest),
		"drop-dead-letters":      exists(letters, func(*record.DeadLetter) bool { return true }),
	}, func(permission) bool { return f.caller.mayOperate(w.Team, w.Job) })
}

func (f actionFinder) ofVolume(r *record.Volume) api.Actions {
	job := f.v.Job(r.Job)
	if f.quarantineOf(job) != nil {
		return nil
	}
	volume := allow.Volume{Volume: r, Need: f.needOf(job, r)}
	if t := f.v.Task(r.Task); t != nil && !t.State.Terminal() {
		volume.User = t
	}
	return f.permitted(states{
		"abandon-volume":  allow.Abandon(r) == nil,
		"reattach-volume": allow.Reattach(r) == nil,
		"accept-volume":   allow.Accept(r) == nil,
		"remove-volume":   volume.Remove(false) == nil,
		"forget-volume":   volume.Forget() == nil,
	}, f.forJobs(r.Job))
}

// needOf returns why a job, which may be nil, depends on a volume.
func (f actionFinder) needOf(job *record.Job, r *record.Volume) allow.Need {
	switch {
	case job == nil || job.Paused || job.Removing || !r.IsAttached():
		return allow.Unneeded
	case r.Orphaned == "":
		return allow.NeededByInstance
	case deployInProgress(f.v, job.Key) != 0 && allow.RollbackRestores(f.v.Rollout(job.Key), r):
		return allow.NeededByRollback
	case membershipOf(f.v, job.Key) != nil:
		return allow.NeededByGroupRollback
	}
	return allow.Unneeded
}

// quarantineOf returns the quarantine that forbids requests about a job, which may be nil.
func (f actionFinder) quarantineOf(r *record.Job) *record.Quarantine {
	if r == nil {
		return nil
	}
	return f.v.Quarantine(api.QuarantineJob, cmp.Or(r.Workflow, r.Key))
}

// ofTeamObject returns those of the operations that the caller may perform on a pool or secret with this path.
func (f actionFinder) ofTeamObject(path SecretPath, all states) api.Actions {
	return f.permitted(all, func(p permission) bool { return f.caller.requireGrant(path.grant(p.role)) == nil })
}
