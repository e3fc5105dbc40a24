package core

import (
	"maps"
	"strconv"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// checkCounts compares the running counts with a new count.
func (w *world) checkCounts() {
	c, t := w.core, w.t
	require.Zero(t, c.loopsCut, "a job has itself looked at without end")
	type counts struct{ live, queued int }
	classes, agents := map[*class]counts{}, map[string]int{}
	queued := 0
	for _, task := range c.taskByID {
		if !task.live() {
			continue
		}
		cl := classes[task.class]
		cl.live++
		if task.launched() {
			agents[task.rec.Agent]++
		}
		if task.Queued() {
			cl.queued++
			queued++
		}
		classes[task.class] = cl
	}
	require.Equal(t, queued, c.placer.Queued(), "tasks in the queue")
	waiting := map[string]int{}
	for cl, n := range c.placer.Waiting() {
		waiting[record.DeployKey(cl.Job, cl.Deploy)] += n
	}
	w.checkAccounts()
	deploying := 0
	for _, j := range c.jobByKey {
		for _, d := range j.deploys {
			n := classes[d.class]
			require.Equal(t, n.live, d.class.tasks, "tasks of deploy %d of %s", d.rec.Number, j.rec.Key)
			require.Equal(t, n.queued, waiting[record.DeployKey(j.rec.Key, d.rec.Number)], "queued tasks of deploy %d of %s", d.rec.Number, j.rec.Key)
			if state, ok := w.deployStates[j.rec.Key+"#"+d.rec.Digest+strconv.Itoa(int(d.rec.Number))]; ok && state != d.rec.State {
				require.True(t, reaches(state, d.rec.State), "deploy %d of %s: from %s to %s", d.rec.Number, j.rec.Key, state, d.rec.State)
			}
			w.deployStates[j.rec.Key+"#"+d.rec.Digest+strconv.Itoa(int(d.rec.Number))] = d.rec.State
			goesOn := j.rollout != nil && j.rollout.deploy == d
			require.True(t, goesOn || d.rec.State.Terminal() || j.rec.Removing, "deploy %d of %s goes on, and nothing remembers how far it is", d.rec.Number, j.rec.Key)
		}
		if r := j.rollout; r != nil && !j.rec.Paused && !j.rec.Removing && !r.rec.Paused && !r.rec.PulseMissed && (r.rec.Phase == phaseMoving || r.rec.Phase == phaseReturning) {
			deploying++
		}
		require.Len(t, j.steady, len(j.slots))
		for i, known := range j.steady {
			if known != 0 {
				s := j.slots[i]
				require.Len(t, s.live, 1, "instance %d of %s", i, j.rec.Key)
				require.Same(t, s.live[0], s.ready(known-1), "instance %d of %s", i, j.rec.Key)
				require.False(t, s.live[0].rec.Replace, "instance %d of %s", i, j.rec.Key)
			}
		}
	}
	require.Equal(t, deploying, c.offers.deploying, "deploys in progress")
	for _, a := range c.placer.Agents() {
		require.Equal(t, agents[a.ID], a.Tasks, "tasks on %s", a.ID)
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

// checkAccounts compares the accounts of teams and the indexes of runs with a new count.
func (w *world) checkAccounts() {
	c := w.core
	pending, parts, active := map[string]int{}, map[*job]int{}, map[string]int{}
	for _, t := range c.taskByID {
		if t.rec.State == taskPending {
			pending[t.job.team]++
			parts[workflowOf(c.jobByKey, t.run)]++
		}
	}
	for _, j := range c.jobByKey {
		states, deploys := map[record.RunState]int{}, map[uint32]int{}
		for r := j.runs.first; r != nil; r = r.next {
			deploys[r.rec.Deploy]++
			if r.rec.Abreast == 0 {
				states[r.rec.State]++
			}
			if r.rec.State == runWaiting {
				pending[j.team]++
			}
			if r.flow != nil {
				active[j.team] += len(r.flow.steps)
			}
			if (r.heap != nil) != (r.rec.State == runWaiting || r.flow != nil) {
				w.t.Fatalf("run %s of %s is %s, and in the heap %v", r.rec.Id, j.rec.Key, r.rec.State, r.heap)
			}
		}
		if !maps.Equal(deploys, j.runs.byDeploy) || states[runActive] != j.runs.active ||
			states[runWaiting] != j.runs.waiting || parts[j] != j.parts.pending {
			w.t.Fatalf("%s has the runs %v by deploy and %v by state, and %d pending tasks; it counts %+v and %+v",
				j.rec.Key, deploys, states, parts[j], j.runs, j.parts)
		}
	}
	for name, t := range c.tenants.byName {
		require.Equal(w.t, pending[name], t.pending(), "pending in team %s", name)
		require.Equal(w.t, active[name], t.activeTasks, "tasks of active workflow runs in team %s", name)
	}
}
