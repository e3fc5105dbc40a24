package sim

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// isAtRest reports whether the system has converged and no work is left.
func (c *checks) isAtRest() bool {
	if j := c.w.journal; len(j.quarantined) > 0 || j.launchedRuns(smallRuns) > 0 && c.hasLiveRun(largeRuns) {
		return false
	}
	for _, m := range c.w.journal.decoded {
		switch m := m.(type) {
		case *record.Task:
			// A cron's task may be running: there may always be one.
			if m.Run != "" && !m.State.Terminal() && m.State != taskRunning && m.State != taskPending ||
				m.StopAt != 0 && !m.State.Terminal() {
				return false
			}
		case *record.Job:
			if isOneOff(m.Key) || c.mayPostponeSkip(m) {
				return false
			}
		case *record.Deploy:
			if !m.State.Terminal() && !c.w.journal.job(m.Job).GetPaused() {
				return false
			}
		case *record.Rollout:
			if !c.w.journal.job(m.Job).GetPaused() {
				return false // even if it only keeps its old set
			}
		case *record.Group:
			if !m.State.Terminal() && !c.hasPausedMember(m) {
				return false
			}
		}
	}
	return c.idleRoles() == nil && c.mismatch() == ""
}

// checkConverged checks, after all faults have ended, that the actual state equals the desired one.
func (c *checks) checkConverged() {
	if diff := c.mismatch(); diff != "" {
		c.fail("desired equals actual: %v after the last fault it does not: %s", convergenceTimeout, diff)
	}
	c.checkCronsAtRest()
	c.checkDeploysAtRest()
	c.checkPendingReasons()
	c.checkDerivedProgress()
	c.checkRepliesStored()
	c.checkFinishedPruned()
	c.w.journal.checkUnmodified()
}

// mismatch describes a difference between the desired, the recorded and the actual state, "" if there is none.
func (c *checks) mismatch() string {
	c.atRest = c.layoutOf(c.w.journal.state)
	running, diff := c.findOrphans()
	if diff == "" {
		diff = c.findGhosts(running)
	}
	if diff == "" {
		diff = c.agentMismatch()
	}
	if diff == "" && c.w.has(withVolumes) {
		diff = c.volumeMismatch()
	}
	for _, j := range c.w.journal.jobs() {
		if diff != "" {
			return diff
		}
		if c.spec(j).Kind == api.KindService {
			diff = c.instanceMismatch(j)
		}
	}
	if diff == "" {
		diff = c.runMismatch()
	}
	if diff == "" {
		diff = c.balancerMismatch()
	}
	return diff
}

// findOrphans returns the running tasks, and describes one that is not live in the journal or an executor that waits
// for an acknowledgement. With several mismatches, its choice is deterministic.
func (c *checks) findOrphans() (running map[string]bool, diff string) {
	running = map[string]bool{}
	for _, a := range c.w.agents {
		for _, x := range a.executors {
			if x.task == nil {
				continue
			}
			id := x.task.TaskID.Value
			if x.taskEnded {
				diff = max(diff, fmt.Sprintf("%s on %s is over, and %d of its updates are not acknowledged",
					id, a.name, len(x.updates)))
				continue
			}
			running[id] = true
			if t := c.w.journal.task(id); t == nil || t.State.Terminal() {
				diff = max(diff, fmt.Sprintf("no orphan: %s runs on %s, and the journal has it as %s",
					id, a.name, describe(t)))
			}
		}
	}
	return running, diff
}

// findGhosts describes a task that the journal has on an agent but that is not running or shares a port, or returns "".
func (c *checks) findGhosts(running map[string]bool) string {
	ports := map[string]string{} // task by agent and port
	for _, t := range c.w.journal.liveTasks() {
		if t.State == taskPending {
			continue
		}
		for _, port := range t.Ports {
			key := fmt.Sprintf("port %d of %s", port, t.Agent)
			if other := ports[key]; other != "" {
				return fmt.Sprintf("%s is given to %s and to %s", key, other, t.Id)
			}
			ports[key] = t.Id
		}
		if t.State != taskLaunching && !running[t.Id] {
			return fmt.Sprintf("no ghost: %s is %v in the journal and runs nowhere", t.Id, t.State)
		}
	}
	return ""
}

// instanceMismatch returns "" if a service has exactly one task per instance, and otherwise describes the difference.
// Each task must serve on the current deploy, unless it fails by itself or lacks capacity.
func (c *checks) instanceMismatch(j *record.Job) string {
	if c.w.journal.deploy(j.Key, j.Deploy).AwaitsBefore() {
		return "" // checkBefore allows it no tasks
	}
	wanted := j.Instances
	if j.Paused || j.Removing {
		wanted = 0
	}
	stuck := c.isFailing(j) || c.lacksCapacity(j)
	// After a failed deploy or rollback, each instance stays on the deploy that it runs.
	failed := c.w.journal.deploy(j.Key, j.Deploy).State != deploySucceeded ||
		c.w.journal.deploy(j.Key, j.LastDeploy).State == deployFailed
	if diff := c.coverageMismatch(j); diff != "" {
		return diff
	}
	for _, i := range instancesOf(j)[:wanted] {
		list := c.w.journal.live.slots[slot{j.Key, i}]
		mayBeOld := failed || c.isTolerated(slot{j.Key, i}, c.w.journal.deploy(j.Key, j.Deploy))
		switch {
		case len(list) != 1 && !(stuck && len(list) == 2): // the new one may wait forever
			return fmt.Sprintf("%s wants %d instances, and instance %d has %d tasks", j.Key, wanted, i, len(list))
		case list[0].State == taskPending && c.fits(list[0]):
			return fmt.Sprintf("instance %d of %s is pending, and there is room for %s", i, j.Key, list[0].Id)
		case !stuck &&
			(list[0].State != taskRunning || !list[0].Ready || !mayBeOld &&
				c.w.journal.generationOf(j.Key, list[0].Deploy) != c.w.journal.generationOf(j.Key, j.Deploy)):
			return fmt.Sprintf("%s wants %d instances on deploy %d, and instance %d is %s on deploy %d, ready: %v",
				j.Key, wanted, j.Deploy, i, describe(list[0]), list[0].Deploy, list[0].Ready)
		}
	}
	if diff := c.spreadMismatch(j); diff != "" && !stuck && !failed {
		return diff
	}
	if n := c.w.journal.live.wanted[j.Key]; n < int(wanted) || n > int(wanted) && !stuck {
		return fmt.Sprintf("%s wants %d instances and has %d tasks", j.Key, wanted, n)
	}
	return ""
}

// spreadMismatch describes two domains that differ by more than one instance of a spread service, although the one
// with fewer has room. It returns "" if there are none, or if the job has recorded that its volumes are misplaced.
func (c *checks) spreadMismatch(j *record.Job) string {
	spec := c.spec(j)
	if spec.Spread == "" || spec.IsStateful() && j.Misplaced != "" || j.Paused || j.Removing {
		return ""
	}
	f := fit{layout: c.atRest, slot: slot{j.Key, j.Instances}, spec: spec, needs: needsOf(spec, nil), strict: true}
	attribute, fullest := spec.SpreadOver()[0], 0
	for _, at := range c.w.usableSites() {
		fullest = max(fullest, f.siblingsIn(at, attribute))
	}
	for _, at := range c.w.usableSites() {
		if n := f.siblingsIn(at, attribute); n+1 < fullest && f.obstacle(at) == "" && !f.avoids(at) {
			return fmt.Sprintf("%s has %d instances in one %s, and %d in that of %s, which has room",
				j.Key, fullest, attribute, n, at.name)
		}
	}
	return ""
}

// lacksCapacity reports whether an instance is waiting for capacity, which may block other instances.
func (c *checks) lacksCapacity(j *record.Job) bool {
	for _, i := range instancesOf(j) {
		for _, t := range c.w.journal.live.slots[slot{j.Key, i}] {
			if t.State == taskPending && !c.fits(t) {
				return true
			}
		}
	}
	return false
}

// isFailing reports whether a job's instances end by themselves or never serve, so that some may be in
// their backoff at any time. It considers all deploys, since an instance may run an earlier one.
func (c *checks) isFailing(j *record.Job) bool {
	for n := j.LastDeploy; n > 0; n-- {
		if d := c.w.journal.deploy(j.Key, n); d != nil && !c.specOf(d).behaviour.isStable() {
			return true
		}
	}
	return false
}

// runMismatch describes a stuck run, or returns "". An active run must have one task, which is pending only for lack of
// capacity, and a waiting run must wait for another run.
func (c *checks) runMismatch() string {
	for _, m := range c.w.journal.runs() {
		if isWorkflow(m.Job) {
			if diff := c.workflowMismatch(m); diff != "" {
				return diff
			}
			continue
		}
		j := c.w.journal.job(m.Job)
		list := c.w.journal.live.runs[runName{m.Job, m.Id}]
		switch {
		case m.State == runActive && len(list) != 1:
			return fmt.Sprintf("run %s of %s is active and has %d tasks", m.Id, m.Job, len(list))
		case m.State == runActive && list[0].State == taskPending && !j.Paused && c.fits(list[0]):
			return fmt.Sprintf("task %s of run %s of %s is pending, and there is room", list[0].Id, m.Id, m.Job)
		case m.State == runActive && m.AwaitsSlot && !j.Paused && c.isSlotDue(m, list[0]):
			return fmt.Sprintf("run %s of %s waits for a slot, and its pool has one", m.Id, m.Job)
		case m.State == runWaiting && !j.Paused && !c.hasLiveRun(m.Job):
			return fmt.Sprintf("run %s of %s waits for nothing", m.Id, m.Job)
		}
	}
	return ""
}

// hasLiveRun reports whether any run of a job has a task.
func (c *checks) hasLiveRun(job string) bool {
	for name := range c.w.journal.live.runs {
		if name.job == job {
			return true
		}
	}
	return false
}

// fits reports whether a pending task could certainly start on a usable agent, if need be by preempting one task or
// the idle reservations.
func (c *checks) fits(t *record.Task) bool {
	l := c.atRest
	if s := c.w.leader(); s == nil || !l.isDue(t, s.coreAt) {
		return false
	}
	f, sites := l.fitOf(t, true), c.w.usableSites()
	if f.fitsAny(sites) {
		return true
	}
	return slices.ContainsFunc(l.residents, func(r *resident) bool {
		at, after := site{r.agent, r.agentID}, f
		switch {
		case !slices.Contains(sites, at):
			return false
		case r.task != nil && l.mayPreempt(t.Job, f.spec.MesosRole, t.Priority, r.task):
			after.layout = l.without(func(o *record.Task) bool { return o == r.task })
		case r.task == nil && r.isReservation() && !isProduction(r.job) && isProduction(t.Job) &&
			c.w.has(withPreemption):
			after.layout = l.afterYield()
		default:
			return false
		}
		for pattern := range f.spec.Near {
			if matches(pattern, r.job) {
				return false
			}
		}
		return after.ruleObstacle(at) == "" && after.obstacle(at) == ""
	})
}

// usableSites returns the agents that Mesos offers.
func (w *world) usableSites() (all []site) {
	for _, a := range w.agents {
		if a.up && !w.inactive[a] {
			all = append(all, site{a, w.model.AgentID(a.name)})
		}
	}
	return all
}
