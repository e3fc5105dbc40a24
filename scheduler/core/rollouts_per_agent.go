package core

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file has the parts of a deploy that are special for a per-agent service: its instances come and go with agents,
// and cannot avoid one that is full or unreachable.

const (
	// maxNamedHosts is how many machines a message names.
	maxNamedHosts = 3
	// rollbackAgentWait is how long a rollback waits for a full or unreachable agent, in ms.
	rollbackAgentWait = 30_000
)

// prepareInstances sets the instances of a service for a new deploy, and the number that a rollback restores.
func (ds *deploys) prepareInstances(j *job, d *deploy, rec *record.Rollout) {
	if back := j.deploy(rec.Back); back != nil && back.class.spec.Autoscale == nil && d.class.spec.Autoscale != nil {
		rec.InstancesChanged = true // whenever the autoscaler does that
	}
	wasPerAgent, spec := j.roster != nil, d.class.spec
	ds.rosters.update(j)
	switch back := j.deploy(rec.Back); {
	case wasPerAgent && back != nil && !back.class.spec.PerAgent:
		rec.InstancesChanged, rec.InstancesBefore = true, uint32(back.class.spec.InitialInstances())
	case spec.PerAgent:
		rec.InstancesChanged = true
	}
	if wasPerAgent && !spec.PerAgent && d.rec.Kind == record.DeployKind_DEPLOY_KIND_ROLLBACK {
		ds.setInstances(j, uint32(spec.InitialInstances()), d.rec.Author)
	}
	ds.applyAutoscale(j)
}

// outlastsInstance reports whether a task whose slot is no longer an instance serves until the deploy ends. That is
// when a change of constraints or of per_agent has proven itself; a rollback takes the task back.
func (j *job) outlastsInstance(t *task) bool {
	target := j.target().class
	isUpToDate := t.class.version() == target.version()
	if j.inProgress() == nil || j.rec.Paused || !t.isEstablished() || t.rec.Replace || isUpToDate {
		return false
	}
	// With limits or a fixed port, the task would be in the way of ordinary instances.
	return target.spec.PerAgent || t.class.spec.PerAgent && !target.placing.HasLimits()
}

// lacksAgents returns why a deploy cannot succeed although it waits for no instance, or None.
func (ro *rollouts) lacksAgents(j *job) rollout.Blocker {
	if j.roster == nil {
		return rollout.None
	}
	if !ro.mesos.listed {
		return rollout.NoAgentList
	}
	// It would reach all agents at once when they return, without having passed a step.
	hasLostAgents := j.rollout.rec.InstancesBefore > 0 && !j.isRollingBack()
	isServing := func(s *slot) bool { return s.serving() != nil }
	if j.rec.Instances == 0 && (hasLostAgents || slices.ContainsFunc(j.slots, isServing)) {
		return rollout.NoAgents
	}
	return rollout.None
}

func (ro *rollouts) describeLackOfAgents(j *job) string {
	if !ro.mesos.listed {
		return "the Mesos master has not listed its agents"
	}
	return cmp.Or(j.rec.Uncovered, steps.NoAgents)
}

// blockedByAgent returns the task of a per-agent instance that is unreachable or waits for capacity, or nil.
func (s *slot) blockedByAgent() *task {
	for _, t := range s.live {
		if s.agent != "" && (t.rec.State == taskUnreachable || t.Queued()) {
			return t
		}
	}
	return nil
}

// wasTakenDown reports whether the task that last served an instance was stopped at a time or later.
func (s *slot) wasTakenDown(since int64) bool {
	state := s.state()
	return state.WasTakenDown() && state.LeftAt >= since
}

// awaitsReturn reports whether a per-agent instance was taken down, and should serve again despite any failed attempts.
// One whose room another job has taken may never.
func (sv *services) awaitsReturn(s *slot) bool {
	if t := s.blockedByAgent(); t != nil && s.state().Exit != instance.MadeWay && sv.watchHealth(t).IsBroken() {
		return false
	}
	return s.state().WasTakenDown() && !sv.isCrashLooping(s.newest())
}

// stopOutdatedAway stops the unreachable tasks of other versions than the job's, for a per-agent instance that a deploy
// or rollback goes on without. Nothing else would update it when its agent returns.
func (ro *rollouts) stopOutdatedAway(j *job, number uint32) {
	s, next := j.slot(number), j.target().class.version()
	isOutdated := func(t *task) bool {
		return s.agent != "" && t.rec.State == taskUnreachable && t.class.version() != next
	}
	for t := s.find(isOutdated); t != nil; t = s.find(isOutdated) {
		stop := reconcile.Stop{Task: t.rec.Id, Cause: reconcile.Update, Successor: next}
		ro.services.applyStop(stop, ro.services.describeStop(stop))
	}
}

// describeBlocked says what is wrong with the agents of some instances.
func (ro *rollouts) describeBlocked(j *job, instances []uint32) string {
	return validText(english.ListFunc(instances, maxNamedHosts, func(number uint32) string {
		s := j.slot(number)
		switch t := s.blockedByAgent(); {
		case s.agent == "" && ro.instanceHealth(s) != instance.Unplaced:
			return fmt.Sprintf("instance %d is %s", number, ro.instanceHealth(s))
		case s.agent == "":
			return fmt.Sprintf("there is no capacity for instance %d", number)
		case t == nil:
			return fmt.Sprintf("instance %d is not ready", number)
		case t.launched():
			return t.rec.Host + " is unreachable"
		default:
			return ro.placer.ExplainPinned(t)
		}
	}))
}

// coverageNote describes the agents that a successful deploy has not reached; "" if there are none.
func (ro *rollouts) coverageNote(r *jobRollout) string {
	j := r.job
	if j.roster != nil && j.rec.Instances == 0 {
		return cmp.Or(j.rec.Uncovered, steps.NoAgents)
	}
	var missing []uint32
	for instance := range r.rec.Skipped {
		if j.slot(instance).ready(r.deploy.class.version()) == nil {
			missing = append(missing, instance)
		}
	}
	if len(missing) == 0 {
		return ""
	}
	slices.Sort(missing)
	if !j.isPerAgent() {
		return "some instances were skipped, as update.failures allows: " + ro.describeSkipped(r, missing)
	}
	return "some agents were skipped, as update.failures allows: " + ro.describeBlocked(j, missing)
}

// isLeftBehind reports whether a rollback no longer waits for an instance without capacity or a reachable agent. It
// waits for those that it has stopped itself, or it could stop all instances for a spec that fits nowhere.
func (sv *services) isLeftBehind(r *jobRollout, s *slot) bool {
	if sv.lacksAgentsInOutage(r.job) {
		return false
	}
	if s.agent == "" {
		isOnOldVersion := r.job.isRollingBack() && s.onOtherVersion(r.goal().version()) == nil
		return isOnOldVersion && (sv.isUnplaced(r, s) || sv.isUntouchedAndDown(r, s))
	}
	t := s.blockedByAgent()
	if t != nil && !t.launched() && service.OwnQuickFailures(t.rec) > 0 { // it waits for its backoff, not for room
		return r.job.isRollingBack() && sv.isUntouchedAndDown(r, s)
	}
	if t == nil || s.serving() != nil || !sv.mesos.subscribed ||
		!t.launched() && s.wasTakenDown(r.rec.StepAt) {
		return false
	}
	due := sv.awaitsProgressSince(r.job, max(r.rec.StepAt, t.rec.StateAt)) + rollbackAgentWait
	if due > sv.now {
		sv.touchAt(r.job, due)
	}
	return due <= sv.now
}

// isExempt reports whether the per-agent instance at a position may be down without holding up an update. Such
// instances do not stand in for each other, so only those count that the update has reached.
func (sv *services) isExempt(r *jobRollout, p *phase, position int) bool {
	instance := r.job.rec.InstanceAt(position)
	s := r.job.slot(instance)
	hasOnlyNewTask := s.onOtherVersion(p.next.version()) == nil // otherwise that one uses the surge
	switch {
	case r.isRollback() && (r.wasDown(s) && hasOnlyNewTask || sv.isLeftBehind(r, s)):
		return true
	case p.isRollback, r.isRollback() && r.isOutOfRetries(instance):
		return false
	case r.isOutOfRetries(instance): // if that fails the deploy, it must not stop another instance first
		return p.toleratesFailures
	}
	isReached := p.members.Has(position) || s.onVersion(p.next.version()) != nil
	return !isReached && !sv.awaitsReturn(s)
}

// toleratesFailures reports whether a rollout goes on without the instances that it has given up on.
func (r *jobRollout) toleratesFailures() bool {
	return r.isRollback() || rollout.Tolerates(r.rec, r.job.rec, r.policy)
}

// countLostAgent counts an agent that is lost under a new per-agent task before that is ready. The task may have taken
// its machine down. Its instance leaves with the agent, so nothing else would keep the deploy from taking the next.
func (ro *rollouts) countLostAgent(t *task) {
	r := t.job.inProgress()
	if r == nil || t.job.isRollingBack() || r.deploy.rec.IsInPlace() || t.class.version() != r.deploy.class.version() {
		return
	}
	wasStarting := t.rec.Pin != "" && t.rec.Started && t.rec.ReadyAt == 0 && !t.draining
	isGone := !ro.isConnected(t.rec.Agent)
	isUnexplained := t.rec.State == taskLost && Causes[t.rec.Reason].By != ByOperator
	if wasStarting && isGone && isUnexplained && !ro.isOutageBeyondDeploy(r) {
		rec := ro.editRollout(r)
		rec.LostAgents++
		rec.LostHost = t.rec.Host
	}
}

func (r *jobRollout) hasLostTooManyAgents() bool {
	return rollout.HasLostTooMany(r.rec, r.job.rec, r.policy)
}

func (r *jobRollout) lostAgentsNote() string {
	switch r.rec.LostAgents {
	case 0:
		return ""
	case 1:
		return r.rec.LostHost + " was lost while the new task started there"
	}
	return fmt.Sprintf("%d agents, such as %s, were lost while the new task started there",
		r.rec.LostAgents, r.rec.LostHost)
}

// recordBarredHost records an instance that leaves a per-agent service after its deploy has stopped the old task,
// since an operator has deactivated the agent in that moment.
func (s *state) recordBarredHost(r *jobRollout, slot *slot) {
	isDeactivated := s.isConnected(slot.agent) && s.placer.IsDeactivated(slot.agent)
	hasMadeWay := slot.state().Exit == instance.MadeWay && slot.wasTakenDown(r.deploy.rec.CreatedAt)
	if isDeactivated && hasMadeWay && len(r.rec.BarredHosts) < rollout.MaxSkipped {
		rec := s.editRollout(r)
		rec.BarredHosts = append(rec.BarredHosts, validText(s.placer.HostOf(slot.agent)))
	}
}

func (r *jobRollout) barredHostsNote() string {
	if len(r.rec.BarredHosts) == 0 {
		return ""
	}
	hosts := english.ListFunc(r.rec.BarredHosts, maxNamedHosts, func(host string) string { return host })
	return "no instance runs on " + hosts + ": deactivated in Mesos while its old task was stopping"
}
