package core

import (
	"maps"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// checkCounts compares the running counts with a new count. It runs after every step, so it does without package
// require, which walks the stack for each assertion.
func (w *world) checkCounts() {
	c, t := w.core, w.t
	if c.loopsCut != 0 {
		t.Fatal("a job has itself looked at without end")
	}
	classes, agents := map[*class]taskCounts{}, map[string]int{}
	queued, pending, parts := 0, map[string]int{}, map[*job]int{}
	for _, task := range c.taskByID {
		if !task.live() {
			continue
		}
		if task.rec.State == taskPending {
			pending[task.job.team]++
			parts[workflowOf(c.jobByKey, task.run)]++
		}
		cl := classes[task.class]
		cl.live++
		if task.launched() && !task.rec.IsPresumedLost() {
			agents[task.rec.Agent]++
		}
		if task.Queued() {
			cl.queued++
			queued++
		}
		classes[task.class] = cl
	}
	if queued != c.placer.Queued() {
		t.Fatalf("%d tasks are queued, but the placer counts %d", queued, c.placer.Queued())
	}
	w.checkAccounts(pending, parts)
	w.checkDeploys(classes)
	for _, j := range c.jobByKey {
		w.checkSummaries(j)
		if j.unreachable > 0 && j.unreachable != len(j.unreachableTasks()) {
			t.Fatalf("%s has %d unreachable tasks, but counts %d", j.rec.Key, len(j.unreachableTasks()), j.unreachable)
		}
	}
	for _, a := range c.placer.Agents() {
		if c.isConnected(a.ID) && a.Unregistered {
			t.Fatalf("%s is connected, but the placer has lost it", a.ID)
		}
		if agents[a.ID] != a.Tasks {
			t.Fatalf("%s has %d tasks, but the placer counts %d", a.ID, agents[a.ID], a.Tasks)
		}
	}
}

type taskCounts struct{ live, queued int }

// deployID identifies a deploy. The digest distinguishes it from that of a removed job with the same key.
type deployID struct {
	job    string
	number uint32
	digest string
}

// checkDeploys checks the task counts and the transitions of all deploys.
func (w *world) checkDeploys(classes map[*class]taskCounts) {
	c, t := w.core, w.t
	waiting := map[deployID]int{}
	for cl, n := range c.placer.Waiting() {
		waiting[deployID{job: cl.Job, number: cl.Deploy}] += n
	}
	for cl, n := range c.placer.Overflow {
		waiting[deployID{job: cl.Job, number: cl.Deploy}] += n
	}
	deploying := 0
	for _, j := range c.jobByKey {
		for _, d := range j.deploys {
			id := deployID{job: j.rec.Key, number: d.rec.Number}
			if counted := (taskCounts{d.class.tasks, waiting[id]}); counted != classes[d.class] {
				t.Fatalf("deploy %d of %s has the tasks %+v, but counts %+v",
					id.number, id.job, classes[d.class], counted)
			}
			id.digest = d.rec.Digest
			if state, ok := w.deployStates[id]; ok && state != d.rec.State && !reaches(state, d.rec.State) {
				t.Fatalf("deploy %d of %s went from %s to %s", id.number, id.job, state, d.rec.State)
			}
			w.deployStates[id] = d.rec.State
			if (j.rollout == nil || j.rollout.deploy != d) && !d.rec.State.Terminal() && !j.rec.Removing {
				t.Fatalf("deploy %d of %s is in progress without a rollout", id.number, id.job)
			}
		}
		if r := j.rollout; r != nil && !j.rec.Paused && !j.rec.Removing && !r.rec.IsPaused() && !r.rec.PulseMissed &&
			(r.rec.Phase == phaseMoving || r.rec.Phase == phaseRollingBack) {
			deploying++
		}
	}
	if deploying != c.offers.deploying {
		t.Fatalf("%d deploys are in progress, but core counts %d", deploying, c.offers.deploying)
	}
}

// checkSummaries checks that no cached summary of an instance is outdated.
func (w *world) checkSummaries(j *job) {
	if len(j.summaries) != len(j.slots) {
		w.t.Fatalf("%s has %d instances, but caches %d", j.rec.Key, len(j.slots), len(j.summaries))
	}
	for i, cached := range j.summaries {
		if actual := j.slots[i].summarize(); cached.phase != slotUnknown && cached != actual {
			w.t.Fatalf("instance %d of %s is %v, but cached as %v", i, j.rec.Key, actual, cached)
		}
	}
}

// reaches reports whether one transition, or two in the same step, lead from a state to another.
func reaches(from, to record.DeployState) bool {
	if deployMayBecome(from, to) {
		return true
	}
	for between := range deployTransitions[from] {
		if deployMayBecome(between, to) {
			return true
		}
	}
	return false
}

// deployMayBecome reports whether a deploy may change from one state to another.
func deployMayBecome(from, to record.DeployState) bool {
	_, ok := deployTransitions[from][to]
	return ok
}

// checkAccounts compares the accounts of teams and the indexes of runs with a new count. It gets the pending tasks by
// team and by workflow.
func (w *world) checkAccounts(pending map[string]int, parts map[*job]int) {
	c, active := w.core, map[string]int{}
	for _, j := range c.jobByKey {
		states, deploys := map[record.RunState]int{}, map[uint32]int{}
		for _, accepted := range j.accepted.records {
			pending[j.team] += len(accepted.Runs)
		}
		for r := j.runs.first; r != nil; r = r.next {
			deploys[r.rec.Deploy]++
			if r.rec.MaxParallel == 0 {
				states[r.rec.State]++
			}
			if r.rec.State == runWaiting {
				pending[j.team]++
			}
			if r.workflow != nil {
				active[j.team] += len(r.workflow.tasks)
			}
			needsSlot := r.rec.AwaitsSlot && r.task.rec.NotBefore <= w.now
			s := r.workflowTask()
			awaitsResume := s != nil && r.heap == &s.paused && r.parent.isPausing(s.node)
			if (r.heap != nil) != (r.rec.State == runWaiting || r.workflow != nil || needsSlot || awaitsResume) {
				w.t.Fatalf("run %s of %s is %s, and in the heap %v", r.rec.Id, j.rec.Key, r.rec.State, r.heap)
			}
		}
		if !maps.Equal(deploys, j.runs.byDeploy) || states[runActive] != j.runs.active ||
			states[runWaiting] != j.runs.waiting || parts[j] != j.children.pending {
			w.t.Fatalf("%s has the runs %v by deploy and %v by state, and %d pending tasks; it counts %+v and %+v",
				j.rec.Key, deploys, states, parts[j], j.runs, j.children)
		}
	}
	for name, t := range c.tenants.byName {
		if pending[name] != t.pending() || active[name] != t.activeTasks {
			w.t.Fatalf("team %s has %d pending, and %d tasks of active workflow runs, but counts %d and %d",
				name, pending[name], active[name], t.pending(), t.activeTasks)
		}
	}
}
