package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/connection"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
)

// After unreachable.replace_after, a task of an ordinary service is presumed lost. It leaves its slot and placement as
// if it had ended, so it holds no quota, limit or surge, and no deploy waits for it. But its record stays unreachable,
// and it takes its place again if it returns while it is still wanted.

// expireUnreachable gives up on a task once it has been unreachable for as long as its job allows. Mesos must have
// confirmed that in this round, since the task may have returned while no scheduler was subscribed, unless its agent is
// overdue.
func (ts *tasks) expireUnreachable(t *task) {
	wait := t.class.replaceAfter
	if t.rec.State != taskUnreachable || wait < 0 || t.rec.IsPresumedLost() {
		return
	}
	if due := ts.afterStall(ts.countsFrom(t.rec.StateAt) + wait); due > ts.now {
		ts.timers.add(timer{at: due, kind: timerUnreachable, task: t})
		return
	}
	if !ts.mesos.subscribed || t.updateRound < ts.mesos.round && !ts.isOnOverdueAgent(t) {
		return // reconciliation queries it, and handleUpdate calls this again
	}
	if t.mayOverlapReplacement() {
		ts.presumeLost(t)
		return
	}
	nextAgent, isSpared := ts.checkLoss(t)
	ts.unreachable.setSpared(t, isSpared)
	if isSpared {
		return // reviewUnreachable calls this again
	}
	if t.run == nil && !t.stopping() {
		if t.replaceAt == 0 {
			t.replaceAt = ts.reserveReplacement()
		}
		if t.replaceAt > ts.now {
			ts.timers.add(timer{at: t.replaceAt, kind: timerUnreachable, task: t})
			return
		}
	}
	ts.declareLost(t)
	if nextAgent != "" {
		ts.placer.Keep(t.job.siblings, ts.placesOf(t.job, t.rec.Instance, ts.addPlace(t, nextAgent)))
	}
}

// declareLost ends an unreachable task.
func (ts *tasks) declareLost(t *task) {
	if t.run != nil && t.run.rec.Parent.GetHasTeardowns() {
		ts.editRun(t.run).Reach = flow.Abandoned
	}
	message := "unreachable for " + formatMillis(ts.now-t.rec.StateAt) + "; it will be killed if it returns"
	ts.end(t, taskLost, message+t.markUnreported(), t.rec.Reason)
}

// mayOverlapReplacement reports whether an unreachable task could stay if it returned while its replacement starts.
func (t *task) mayOverlapReplacement() bool {
	if t.run != nil || t.stopping() || t.draining || t.rec.RunningAt == 0 {
		return false
	}
	target := t.job.target().class
	isExclusive := func(cl *class) bool {
		return cl.spec.PerAgent || cl.replaceAfter < 0 || steps.ForbidsOverlap(cl.spec, target.spec)
	}
	return !isExclusive(target) && !isExclusive(t.job.classOf(t.class.version()))
}

func (ts *tasks) presumeLost(t *task) {
	j, s := t.job, t.job.slot(t.rec.Instance)
	if s.presumedLostOn(t.class.version()) != nil { // the older one has the better claim
		ts.declareLost(t)
		return
	}
	rec := ts.editTask(t)
	rec.EditWaits().PresumedLost = true
	rec.Message = "it is being replaced, but stays if it returns before its replacement is ready"
	ts.running--
	ts.placer.Vacate(t)
	s.live = withoutTask(s.live, t)
	ts.addPresumedLost(t)
	ts.applyToInstance(j, rec.Instance, append(t.departure(), instance.Ended{Deploy: j.rec.LastDeploy})...)
	j.unblock()
	ts.offers.freed = true
	ts.touch(j)
}

func (ts *tasks) addPresumedLost(t *task) {
	s := t.job.slot(t.rec.Instance)
	s.presumedLost = append(s.presumedLost, t)
	s.attempts = max(s.attempts, t.rec.Attempt)
	ts.unreachable.presumedLost++
}

func (ts *tasks) removePresumedLost(t *task) {
	s := t.job.slot(t.rec.Instance)
	s.presumedLost = withoutTask(s.presumedLost, t)
	ts.unreachable.presumedLost--
	ts.editTask(t).EditWaits().PresumedLost = false
}

// presumedLostOn returns the task of a version that is presumed lost, or nil.
func (s *slot) presumedLostOn(version reconcile.Version) *task {
	if i := slices.IndexFunc(s.presumedLost, func(t *task) bool { return t.class.version() == version }); i >= 0 {
		return s.presumedLost[i]
	}
	return nil
}

// withPresumedLost yields the tasks of an instance that are presumed lost, and then the live ones.
func (s *slot) withPresumedLost(yield func(*task) bool) {
	for _, tasks := range [...][]*task{s.presumedLost, s.live} {
		for _, t := range tasks {
			if !yield(t) {
				return
			}
		}
	}
}

// isStillWanted reports whether a task that is presumed lost would stay if it returned now.
func (ts *tasks) isStillWanted(t *task) bool {
	j, s := t.job, t.job.slot(t.rec.Instance)
	isInstanceWanted := !j.rec.Paused && !j.rec.Removing && j.rec.HasInstance(t.rec.Instance)
	isReplaced := s.ready(t.class.version()) != nil || (t.hasServed() && s.servedBy() != nil)
	if !isInstanceWanted || isReplaced || ts.placer.IsDraining(t.rec.Host) {
		return false
	}
	isAloneInOutage := ts.cluster.Outage != nil && !slices.ContainsFunc(s.live, (*task).launched)
	if !t.mayOverlapReplacement() && !isAloneInOutage { // a deploy has forbidden the overlap meanwhile
		return false
	}
	staysOnVersion := s.newest() == nil || s.onVersion(t.class.version()) != nil
	isRolledBack := j.rollout == nil && t.class.deploy.isUndone()
	return staysOnVersion || (t.rec.ReadyAt != 0 && !isRolledBack)
}

// handlePresumedLost handles an update for a task that is presumed lost, and reports whether the task is back.
func (m *master) handlePresumedLost(t *task, u *Update) (isBack bool) {
	to := taskStateOf[u.State]
	if to == taskUnreachable {
		m.applyToAgent(t.rec.Agent, connection.TaskUnreachable)
		return false
	}
	isRunning := !to.Terminal() && to != taskKilling
	if isRunning && m.tasks.isStillWanted(t) {
		m.tasks.takeBack(t)
		return true
	}
	if isRunning {
		m.tasks.declareLost(t)
	} else {
		m.recordDeath(t)
		m.tasks.end(t, taskLost, "it ended while its agent was unreachable", u.Reason)
	}
	m.handleStray(u)
	return false
}

// takeBack undoes presumeLost. The replacement stops, unless the task is marked for one, and may overlap it.
func (ts *tasks) takeBack(t *task) {
	j, s := t.job, t.job.slot(t.rec.Instance)
	var replacements []placement.Task
	for _, other := range s.live {
		if other.launched() {
			replacements = append(replacements, other)
		}
	}
	if !t.rec.Replace && ts.placer.IsDisplaced(t, replacements) {
		ts.markForRestart(t)
		ts.emitTask(t, "task.restart_asked", "other tasks have taken its place under its limits or apart", "")
	}
	ts.removePresumedLost(t)
	s.add(t)
	ts.running++
	ts.placer.Occupy(t)
	ts.applyToInstance(j, t.rec.Instance)
	for _, next := range slices.Clone(s.live) {
		isDuplicate := next == s.onVersion(t.class.version()) && !t.rec.Replace
		if next != t && (isDuplicate || !t.mayOverlapReplacement()) {
			ts.stop(next, "not needed: task "+t.rec.Id+" is reachable again")
		}
	}
	ts.releaseReplacements(s)
}

// handleReturn handles a task that is no longer unreachable, and has not ended.
func (ts *tasks) handleReturn(t *task, wasUnconfirmedEndpoint bool) {
	t.replaceAt = 0
	if t.stopping() && t.rec.State != taskKilling { // the master has dropped its KILLs
		t.killBackoff, t.killNext = 0, 0
		ts.kill(t)
	}
	if wasUnconfirmedEndpoint {
		ts.confirmEndpoint(t)
	}
}

// releaseReplacements queues the pending tasks of an instance that have waited only for the return of its old task.
func (ts *tasks) releaseReplacements(s *slot) {
	for _, t := range s.live {
		if t.launched() {
			continue
		}
		if t.isMissing(ts.now) && !ts.isBrakeManual() {
			ts.editTask(t).NotBefore = 0
		}
		ts.offers.enqueue(t)
	}
}

// maxUnreachableChanges limits the tasks that reviewUnreachable changes in one step.
const maxUnreachableChanges = 500

// reviewUnreachable ends the unreachable tasks that a reconciled service has no more use for, and decides which of the
// others are in its endpoints.
func (ts *tasks) reviewUnreachable(j *job) {
	if j.unreachable == 0 {
		return
	}
	service := ts.confirmedInstances(j)
	for _, t := range j.unreachableTasks() {
		if ts.costs.unreachableChanges >= maxUnreachableChanges {
			ts.touchAt(j, ts.now+1)
			return
		}
		before := t.rec
		if t.rec.IsPresumedLost() && !ts.isStillWanted(t) {
			ts.declareLost(t)
		} else if t.isSpared {
			ts.unreachable.setSpared(t, false)
			ts.expireUnreachable(t)
		}
		if t.live() {
			ts.reviewEndpoint(t, service)
		}
		if t.rec != before {
			ts.costs.unreachableChanges++
		}
	}
}

// unreachableSet indexes the unreachable tasks of services. Placement does not know those that are presumed lost.
type unreachableSet struct {
	byAgent      map[string][]*task
	byAddress    map[hostPort][]*task // those that were serving; one may have died unnoticed, and freed its port
	count        int
	presumedLost int
	spared       int // see checkLoss
	lastFit      classFit
}

type hostPort struct {
	host string
	port uint32
}

func newUnreachableSet() unreachableSet {
	return unreachableSet{byAgent: map[string][]*task{}, byAddress: map[hostPort][]*task{}}
}

func (t *task) isUnreachableInstance() bool { return t.rec.State == taskUnreachable && t.run == nil }

func (u *unreachableSet) add(t *task) {
	u.count++
	t.job.unreachable++
	u.byAgent[t.rec.Agent] = append(u.byAgent[t.rec.Agent], t)
	if t.rec.Waits.GetWasServing() {
		for _, port := range t.rec.Ports {
			key := hostPort{t.rec.Host, port}
			u.byAddress[key] = append(u.byAddress[key], t)
		}
	}
}

func (u *unreachableSet) remove(t *task) {
	u.count--
	t.job.unreachable--
	u.setSpared(t, false)
	if rest := withoutTask(u.byAgent[t.rec.Agent], t); rest != nil {
		u.byAgent[t.rec.Agent] = rest
	} else {
		delete(u.byAgent, t.rec.Agent)
	}
	for _, port := range t.rec.Ports {
		key := hostPort{t.rec.Host, port}
		if rest := withoutTask(u.byAddress[key], t); rest != nil {
			u.byAddress[key] = rest
		} else {
			delete(u.byAddress, key)
		}
	}
}

// withoutTask deletes a task from a list, and returns nil if none is left.
func withoutTask(tasks []*task, t *task) []*task {
	if tasks = slices.DeleteFunc(tasks, func(other *task) bool { return other == t }); len(tasks) > 0 {
		return tasks
	}
	return nil
}

// jobsWithUnreachable returns the services that have unreachable tasks, by key.
func (s *state) jobsWithUnreachable() (jobs []*job) {
	for _, j := range s.jobByKey {
		if j.unreachable > 0 {
			jobs = append(jobs, j)
		}
	}
	slices.SortFunc(jobs, func(a, b *job) int { return cmp.Compare(a.rec.Key, b.rec.Key) })
	return jobs
}

// unreachableTasks returns those of a service, by instance.
func (j *job) unreachableTasks() (tasks []*task) {
	for i, s := range j.slots {
		tasks = append(tasks, s.presumedLost...)
		if j.summaryOf(uint32(i)).phase != slotChanging {
			continue
		}
		for _, t := range s.live {
			if t.rec.State == taskUnreachable {
				tasks = append(tasks, t)
			}
		}
	}
	return tasks
}
