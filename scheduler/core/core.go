package core

import (
	"cmp"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Step applies inputs at the time now, in Unix ms, and returns the resulting writes, events, calls and replies. It does
// nothing before Elected.
func (c *Core) Step(now int64, inputs []Input) Ready {
	c.begin(now)
	c.trace.current = Work{}
	c.trace.cluster(Applying)
	c.placer.Begin(c.now)
	c.mesos.windows.expire(c.now)
	for _, e := range inputs {
		c.apply(e)
	}
	if c.elected == nil {
		return c.ready
	}
	c.master.updateOutage()
	c.fireTimers()
	c.master.continuePaced()
	c.reconcileDirty()
	c.volumes.releaseSurplus()
	c.oneOffs.startVerifications()
	c.trace.cluster(Placing)
	if !c.ready.Reload { // else only the next Core has the tasks of a job that leaves its quarantine, and their rules
		c.offers.place()
		c.preemption.maybePreempt()
	}
	c.reconcileDirty()
	for c.balancers.syncChanged() {
		c.reconcileDirty()
	}
	c.trace.cluster(Applying)
	c.volumes.armTimer()
	c.offers.adjustOffers()
	c.master.maybeListEarly()
	c.master.followVolumeRoles()
	c.finish()
	return c.ready
}

func (c *Core) apply(e Input) {
	if _, ok := e.(Elected); !ok && c.elected == nil {
		return
	}
	c.traceInput(e)
	switch e := e.(type) {
	case Elected:
		c.beginLeading(e)
	case Connecting:
		c.master.handleConnecting()
	case Subscribed:
		c.master.handleSubscribed(e)
		c.services.rebalanceAll() // no service was checked without a subscription
	case Disconnected:
		c.master.handleDisconnected(e.Reason)
		if e.RefusesRoles {
			c.master.handleRoleRefusal(e.Reason)
		}
	case RolesUpdated:
		c.master.handleRolesUpdated(e)
		if e.Refusal == "" {
			c.services.rebalanceAll() // no service could move while its role was refused
		}
	case Offers:
		c.placer.AddOffers(e.Offers)
		c.master.handleOffers(e.Offers)
		c.holds.handleOffers(e.Offers)
		c.volumes.isDue = true
	case ClockBehind:
		wasSetBack := e.By > c.behind
		c.behind = e.By
		if wasSetBack {
			c.runs.rearmPostponed()
		}
	case Congested:
		c.costs.congested = true
	case ClockJumped:
		c.handleClockJump(e.By)
	case Rescinded:
		c.placer.Rescind(e.Offer)
	case Update:
		if t := c.quarantined.tasks[e.Task]; t != nil {
			c.quarantines.deferUpdate(t, &e)
		} else {
			c.master.handleUpdate(&e)
		}
	case Accepted:
		c.master.handleAccepted(e)
		c.volumes.handleAccepted(e)
	case Responded:
		c.master.handleResponded(e)
	case ListingAgents:
		c.census.beginListing()
		c.placer.BeginListing()
		c.listing.startedAt = c.now
	case Agents:
		if c.placer.SyncAgents(e.Agents) {
			c.services.rebalanceAll()
			if c.cluster.Outage != nil {
				c.touchAffectedByOutage()
			}
		}
		c.placer.Quotas = e.Quotas
		c.offers.dismiss(c.placer.DismissDrained())
		c.census.compare(e)
		c.master.handleAgentList(e)
		c.tasks.touchDisconnected()
		c.holds.handleAgentList()
		c.volumes.handleAgentList(e)
	case Tasks:
		c.handleTaskList(e)
	case ImageSupport:
		c.placer.SetImageSupport(e)
	case PullImage:
		c.offers.enqueuePull(e)
	case ExecutorExited:
		c.master.handleExecutorExit(e)
	case AgentRemoved:
		c.census.handleRemoved(e.Agent)
		c.placer.Remove(e.Agent)
	case InverseOffers:
		c.holds.handleInverseOffers(e)
	case InverseRescinded: // the next list of agents has its maintenance
	case GateResponse:
		c.rollouts.handleGateResponse(e)
	case UpstreamsChanged:
		c.balancers.handleResponse(e)
	case ListingUpstreams:
		c.balancers.lists++
	case UpstreamsListed:
		c.balancers.handleList(e)
	case Announced:
		c.tasks.handleAnnounced(e)
		c.rollouts.handleAnnouncedDeploys(e.Deploys)
	case Histories:
		c.retention.updateHistories(e)
	case Request:
		c.requests.handleRequest(&e)
	default:
		panic(fmt.Sprintf("core: no such event: %T", e))
	}
}

// traceInput reports the owner of an input to the tracer.
func (c *Core) traceInput(e Input) {
	switch e := e.(type) {
	case Update:
		c.trace.task(c.taskByID[e.Task], Updating)
	case ExecutorExited:
		c.trace.task(c.taskByID[e.Executor], Applying)
	case GateResponse:
		c.trace.job(c.jobByKey[e.Job], Applying)
	case UpstreamsChanged:
		c.trace.job(c.jobByKey[e.Job], Applying)
	case Request:
		c.trace.set(Work{Activity: Executing, Request: e.ID})
	default:
		c.trace.cluster(Applying)
	}
}

// fireTimers handles the timers that are due. Those beyond its budget stay due, so the next step follows immediately.
func (c *Core) fireTimers() {
	for limit := c.costs.spent.Units + timerBudget; c.costs.spent.Units < limit; {
		t, ok := c.timers.pop(c.now)
		if !ok {
			break
		}
		c.charge(unitsPerTimer)
		if t.task != nil {
			c.trace.task(t.task, Firing)
		} else {
			c.trace.job(t.job, Firing)
		}
		switch t.kind {
		case timerBackoff:
			c.offers.enqueue(t.task)
		case timerKill:
			c.tasks.kill(t.task)
		case timerReady:
			c.tasks.maybeMarkReady(t.task)
		case timerHealthSkip:
			c.tasks.syncHealthSkip(t.task)
		case timerUnreachable:
			c.tasks.expireUnreachable(t.task)
		case timerConfirm:
			c.master.confirmLaunch(t.task)
		case timerTouch:
			c.handleTouchTimer(t.job)
		case timerTimed:
			c.jobs.revertExpired(t.job)
		case timerReconcile:
			c.master.continueRound()
		case timerRoles:
			c.master.checkRoles()
		case timerGrace:
			c.master.handleGraceTimer()
		case timerIdempotency:
			c.requests.evictReplies()
		case timerFinished: // finish calls prune in every step
		case timerSuspects:
			c.census.reviewSuspects()
		case timerCensus:
			c.census.reportNextBatch()
		case timerRebalance:
			c.services.rebalance(t.job)
		case timerHold:
			c.holds.handleTimer()
		case timerRelease:
			c.stops.replaceReleased()
		case timerGone:
			c.master.expireGone(t.task)
		case timerPreempt: // Step calls maybePreempt in every step
		case timerStop:
			c.stops.handleTimer()
		case timerOffers:
			c.offers.timer = 0 // Step calls adjustOffers in every step
		case timerStrays:
			c.placer.ExpireStrays()
		case timerAbsence:
			c.master.touchForAbsences()
		case timerBacklog, timerLinger, timerOutage: // they only cause a step
		}
	}
	for {
		t, ok := c.instants.pop(c.wall())
		if !ok {
			return
		}
		c.trace.job(t.job, Firing)
		before := c.costs.spent.Units
		wasOverdue := c.wall()-t.at > longOutage.Milliseconds() || t.job.postponedAt != 0
		c.runs.handleCronTimer(t.job, t.at)
		wasExpensive := c.costs.spent.Units-before > turnBudget.Units
		if (wasExpensive || wasOverdue) && c.overBudget() {
			return // crons are catching up on many instants, so the others follow in the next step
		}
	}
}

// finish prunes old records and completes the Ready.
func (c *Core) finish() {
	c.retention.prune()
	c.retention.pruneRunGroups()
	c.oneOffs.muteEvents()
	for _, e := range c.ready.Events {
		boundEvent(e)
	}
	c.flush()
	c.ready.Wake, c.ready.Instant = c.nextWake(), c.instants.next()
}

// beginLeading starts acting on the loaded state.
func (c *Core) beginLeading(e Elected) {
	c.elected, c.noExpiryUntil = &e, c.now+clockGracePeriod
	if c.cluster == nil {
		c.cluster = &record.Cluster{Incarnation: e.Incarnation, CreatedAt: c.now, FirstVersion: e.Version,
			RecordVersion: record.Version}
	}
	c.seq = c.cluster.SequenceThrough
	c.placer.ClusterLabel = c.clusterLabel()
	cluster := c.editCluster()
	if len(cluster.Secret) == 0 {
		cluster.Secret = e.Secret
	}
	c.setTrust(e.Trust, cluster)
	if !e.Reloaded {
		c.writeLeader(&record.Leader{Scheduler: e.Scheduler, Address: e.Address, Version: e.Version, ElectedAt: c.now,
			UnsubscribedAt: min(cmp.Or(c.leader.GetUnsubscribedAt(), c.now), c.now)})
		c.emit(&record.Event{Type: "scheduler.elected", Object: e.Scheduler, Message: e.Address})
	}
	c.resume()
	c.quarantines.applyDeferred()
	c.oneOffs.pauseReleasedOwners()
	c.adaptToKeptPauses()
}

// reconcileDirty reconciles every job that was touched, and then the deploy groups and workflows, until
// nothing changes any more.
func (c *Core) reconcileDirty() {
	c.rosters.invalidate()
	for {
		for len(c.dirty) > 0 {
			j := c.dirty[0]
			c.dirty = c.dirty[1:]
			j.dirty = false
			if j.gone || c.isLooping(j) {
				continue
			}
			c.trace.job(j, Reconciling)
			switch j.kind() {
			case api.KindService:
				c.users.replaceEarlierUser(j)
				c.deploys.advanceBefore(j)
				c.applyAutoscale(j)
				if c.rosters.prepare(j) {
					c.rollouts.reconcileService(j)
				}
				c.tasks.reviewUnreachable(j)
				c.jobs.evaluateScalings(j)
				c.deploys.rollSecrets(j)
				c.balancers.queueSync(j)
			case api.KindWorkflow:
				c.workflows.reconcileWorkflow(j)
				c.runs.checkLate(j)
			default:
				c.placer.SetMaxRunning(j.siblings, j.target().class.spec.MaxRunning)
				c.oneOffs.reconcile(j)
				c.runs.startWaiting(j)
				c.rollouts.recordDependencyWait(j)
				c.runs.checkLate(j)
			}
			c.jobs.updatePorts(j, j.portClass())
			c.jobs.removeIfDone(j)
			c.quotas.updateReservation(j)
		}
		groups, workflows := c.groups.advanceGroups(), c.workflows.processBacklog()
		if !groups && !workflows && !c.rosters.wakeNext() && !c.volumes.reconcileDirty() {
			return
		}
	}
}

// maxReconciles limits how often a step reconciles one job. A handful of times is normal.
const maxReconciles = 200

// isLooping cuts off a job that keeps touching itself, which would be a bug in core. One
// such job must not hang this scheduler and every one that takes over from it. The job is
// reconciled again a second later.
func (c *Core) isLooping(j *job) bool {
	if j.reconciledStep != c.step {
		j.reconciledStep, j.reconciles = c.step, 0
	}
	j.reconciles++
	if j.reconciles <= maxReconciles {
		return false
	}
	c.loopsCut++
	c.timers.add(timer{at: c.now + 1000, kind: timerTouch, job: j})
	return true
}

// handleTouchTimer handles the timers of touchAt.
func (c *Core) handleTouchTimer(j *job) {
	if !j.gone && !j.dirty {
		c.charge(len(j.slots) / slotsPerUnit)
		c.touch(j)
	}
}
