package oracle

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// These histories are too rare for the default seeds. They are scripts, since a seed changes with the generator.

// playRun starts a run of a workflow with these tasks, and continues with a script.
func playRun(t *testing.T, tasks []taskSpec, script func(*scenario, *run)) {
	t.Helper()
	require.NoError(t, play(newCluster(), 0, map[rule]bool{}, func(s *scenario) {
		j := newJob("flow")
		s.jobs = []*job{j}
		s.put(j, spec{tasks: tasks})
		s.start(j)
		s.sync()
		script(s, j.runs[0])
		s.compareAll()
	}))
}

// finish ends the first running item of a task.
func (s *scenario) finish(r *run, name, state string, v values) {
	i := first(r.job.runningItems(), func(i runningItem) bool { return i.task == r.task(name) })
	s.exit(i, state, v)
	s.sync()
}

// rerunFrom starts a rerun that names a task.
func (s *scenario) rerunFrom(old *run, name string) *run {
	s.logf("rerun %s from=%s", old, name)
	r := s.planRerun(old, name, "")
	s.post(true, old.job.name+"/rerun", object{"runs": []string{s.ids[old]}, "from": []string{name}}, nil)
	s.startRerun(r)
	s.sync()
	return r
}

func TestMark_KeepsTheEmptyValueThatATaskHasTaken(t *testing.T) {
	tasks := []taskSpec{
		{name: "a"},
		{name: "b", needs: []string{"a"}},
		{name: "c", needs: []string{"b"}},
		{name: "d"},
		{name: "e", needs: []string{"d"}, when: failed, takes: "c", each: []string{"x", "y"}, limit: 1},
	}
	for _, marked := range []string{"b", "c"} {
		playRun(t, tasks, func(s *scenario, r *run) {
			s.finish(r, "a", succeeded, values{"skip": "b"})
			s.finish(r, "d", failed, nil)
			s.markTask(r, marked, values{"v": "late"})
			s.failOver(nil)
			s.finish(r, "e", succeeded, nil)
			require.Equal(t, values{"mode": "m0", "item": "y", "in": ""}, s.launches[r.task("e").items[1]].Parameters)
		})
	}
}

func TestRerun_OfUnstartedRunPreservesKeptResults(t *testing.T) {
	tasks := []taskSpec{
		{name: "a"},
		{name: "b", needs: []string{"a"}, when: failed},
		{name: "c", needs: []string{"a", "b"}},
		{name: "d"},
		{name: "e"},
	}
	playRun(t, tasks, func(s *scenario, r *run) {
		s.finish(r, "a", succeeded, nil)
		s.finish(r, "c", succeeded, nil)
		s.finish(r, "d", failed, nil)
		s.finish(r, "e", failed, nil)
		s.markTask(r, "d", values{})
		s.cancelRun(r.job)
		s.sync()
		var resp page[apiRerun]
		s.post(true, "flow/rerun", object{"runs": []string{s.ids[r]}, "plan": true}, &resp)
		require.Equal(t, []string{"e"}, resp.Items[0].Tasks)
	})
}

func TestAfter_WaitsForEveryDueTimeThatANewCronHasMissed(t *testing.T) {
	require.NoError(t, play(newCluster(), 0, map[rule]bool{}, func(s *scenario) {
		cron, flow := newJob("cron"), newJob("flow")
		s.jobs = []*job{cron, flow}
		d := spec{
			tasks:    []taskSpec{{name: "a"}},
			schedule: &schedule{0, []int{0}, time.UTC},
			overlap:  "allow",
			missed:   "skip",
		}
		s.put(cron, d)
		d.after, d.afterInterval, d.missed = cron, "same", "all"
		s.put(flow, d)
		s.goDown(2 * day)
		s.sync()
		s.start(cron)
		s.sync()
		s.finish(last(cron.runs), "a", succeeded, nil)
		s.compareAll()
		require.Equal(t, []string{waiting, active}, []string{flow.runs[0].state, flow.runs[1].state})
	}))
}

// Two runs of a cron overlap, and the older one fails after the newer one has succeeded.
func TestAfter_TheLastRunToEndDecides(t *testing.T) {
	require.NoError(t, play(newCluster(), 53425, map[rule]bool{}, (*scenario).playRandomly))
}

func TestMark_DoesNotWaitForARemovedTask(t *testing.T) {
	require.NoError(t, play(newCluster(), 60305, map[rule]bool{}, (*scenario).playRandomly))
}

func TestTeardown_PassesOnTheFailureBehindAnotherTeardown(t *testing.T) {
	tasks := []taskSpec{
		{name: "a"},
		{name: "b", undoes: []string{"a"}},
		{name: "c"},
		{name: "d", undoes: []string{"c"}, needs: []string{"b"}},
		{name: "e", needs: []string{"d"}},
	}
	playRun(t, tasks, func(s *scenario, r *run) {
		s.finish(r, "a", failed, nil)
		for _, name := range []string{"b", "c", "d"} {
			s.finish(r, name, succeeded, nil)
		}
		require.Equal(t, upstreamFailed, r.task("e").state)
	})
}

func TestTeardown_GetsAValueOfAFailedSetupAfterADeployAddsTheParameter(t *testing.T) {
	setup := taskSpec{name: "a"}
	playRun(t, []taskSpec{setup, {name: "b", undoes: []string{"a"}}}, func(s *scenario, r *run) {
		s.finish(r, "a", failed, values{"v": "v1"})
		s.finish(r, "b", failed, nil)
		s.finish(s.rerunFrom(r, "b"), "b", failed, nil)
		s.put(r.job, spec{tasks: []taskSpec{setup, {name: "b", undoes: []string{"a"}, takes: "a"}}})
		retry := s.rerunFrom(r, "b")
		require.Equal(t, "v1", s.launches[retry.task("b").items[0]].Parameters["in"])
	})
}

func TestMark_OfATeardownThatADeployHasRemovedKeepsItsValues(t *testing.T) {
	playRun(t, []taskSpec{{name: "a"}, {name: "b", undoes: []string{"a"}}, {name: "c"}}, func(s *scenario, r *run) {
		s.finish(r, "a", succeeded, nil)
		s.finish(r, "b", failed, nil)
		s.put(r.job, spec{tasks: []taskSpec{{name: "a"}, {name: "c"}}})
		s.markTask(r, "b", values{"v": "v1"})
		s.compareDetails(r)
	})
}

func TestRerun_IgnoresTheSkipOfAFailedTask(t *testing.T) {
	tasks := []taskSpec{
		{name: "a"},
		{name: "b", undoes: []string{"a"}},
		{name: "c", needs: []string{"a"}},
	}
	playRun(t, tasks, func(s *scenario, r *run) {
		s.finish(r, "a", failed, values{"skip": "c"})
		s.finish(r, "b", failed, nil)
		var resp page[apiRerun]
		s.post(true, "flow/rerun", object{"runs": []string{s.ids[r]}, "from": []string{"b"}, "plan": true}, &resp)
		require.Equal(t, preview{Tasks: []string{"b"}}, resp.Items[0].preview)
	})
}

// replaceRun begins a daily workflow with overlap: replace, and waits until its second run has replaced the first.
func replaceRun(t *testing.T, tasks []taskSpec, script func(s *scenario, replaced, next *run)) {
	t.Helper()
	require.NoError(t, play(newCluster(), 0, map[rule]bool{}, func(s *scenario) {
		j := newJob("flow")
		s.jobs = []*job{j}
		s.put(j, spec{tasks: tasks, schedule: &schedule{0, []int{0}, time.UTC}, overlap: "replace", missed: "skip"})
		s.advanceTime(j.due[slices.IndexFunc(j.due, s.now.Before)+1].Sub(s.now) - time.Second)
		s.slowKills, s.cluster.slowKills = true, true
		s.hasRareEvents = false
		s.advanceTime(2 * time.Second)
		script(s, j.runs[0], j.runs[1])
		s.compareAll()
	}))
}

func TestReplace_RunsEndedTasksOnceAllUpstreamTasksHaveExited(t *testing.T) {
	tasks := []taskSpec{
		{name: "a"},
		{name: "b", needs: []string{"a"}},
		{name: "c", needs: []string{"b"}, when: ended},
	}
	replaceRun(t, tasks, func(s *scenario, replaced, next *run) {
		require.Equal(t, waiting, replaced.task("c").state)
		s.finish(replaced, "a", failed, nil)
		s.failOver(nil)
		require.Equal(t, []string{running, waiting}, []string{replaced.task("c").state, next.state})
		s.finish(replaced, "c", succeeded, nil)
		require.Equal(t, []string{cancelled, active}, []string{replaced.state, next.state})
	})
	replaceRun(t, tasks, func(s *scenario, replaced, next *run) {
		replaced.replaced = false
		replaced.cancel()
		s.sendCancel(true, jobPrefix+"flow", s.ids[replaced], false)
		s.finish(replaced, "a", failed, nil)
		require.Equal(t, []string{cancelled, active}, []string{replaced.task("c").state, next.state})
	})
}
