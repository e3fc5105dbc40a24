package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// runFlow is the progress of a workflow's run. It follows from the records of the run and of its tasks' runs.
type runFlow struct {
	spec   *api.Spec
	steps  []*step // each after those that it needs
	byName map[string]*step
	ended  []*run // runs of its tasks that have ended since it last advanced
	moved  bool   // it is in flows.moved

	turns        []*pool // that it may use when it advances
	waitsForRoom bool    // too many tasks are pending in the cluster
}

// step is a task of a workflow in one of its runs.
type step struct {
	name   string
	task   *api.WorkflowTask
	needs  []*step
	after  []*step // that start once this one has ended
	state  flow.State
	reason string // why it could not start, or go on

	items     []string // a single empty one for a task without each
	started   int      // how many items have started
	active    int      // how many of its runs have not ended
	bad       int      // how many items have failed or were cancelled
	cancelled int      // how many of those were cancelled
	runs      []*run   // by item
	values    flow.Values
	wrote     flow.Tally // what its items have written so far
	settled   bool       // see record.Settled
	stopped   bool       // its runs were cancelled, since the workflow's run was
}

func newRunFlow(w *run) *runFlow {
	f := &runFlow{spec: w.job.deploy(w.rec.Deploy).class.spec, byName: map[string]*step{}}
	for _, name := range f.spec.TaskNames() {
		s := &step{name: name, task: f.spec.Tasks[name]}
		for _, need := range s.task.AllNeeds() {
			before := f.byName[need]
			s.needs = append(s.needs, before)
			if s.task.When != api.WhenFailed {
				before.after = append(before.after, s)
			}
		}
		f.steps, f.byName[name] = append(f.steps, s), s
	}
	for _, done := range w.rec.Settled {
		if s := f.byName[done.Task]; s != nil {
			s.settled, s.reason, s.values = true, done.Reason, flow.ParseValues(done.Values)
			s.state = flow.StateOf(done.State)
		}
	}
	return f
}

// adopt adds the runs of a task, which an earlier leader has started, in the order of their items.
func (f *runFlow) adopt(w *run, s *step, runs []*run) {
	if len(runs) == 0 {
		return
	}
	s.runs, s.started = runs, len(runs)
	for _, r := range runs {
		if r.rec.State.Terminal() {
			s.count(r)
		} else {
			s.active++
		}
	}
	switch s.state {
	case flow.Succeeded: // a user has marked it, and its runs may still stop
		return
	case flow.Failed: // it could not go on with its other items
		s.bad++
		s.items = make([]string, len(runs))
	default:
		if items, err := f.sources(w).Items(s.task.Each); err == nil {
			s.items = items
		}
	}
	s.state = flow.Running
	s.judge()
}

// next returns what becomes of a step that waits.
func (s *step) next() flow.State {
	states := make([]flow.State, len(s.needs))
	for i, need := range s.needs {
		states[i] = need.state
	}
	next := flow.Next(s.task.When, states)
	if next == flow.Running && slices.ContainsFunc(s.needs, func(need *step) bool { return need.written().Skips(s.name) }) {
		return flow.Skipped
	}
	return next
}

// passed reports whether a task after this one has started. That is so if this one was skipped for the failure of another, which a
// user has then marked as succeeded.
func (s *step) passed() bool {
	return slices.ContainsFunc(s.after, func(later *step) bool { return len(later.runs) > 0 })
}

// count counts a run that has ended.
func (s *step) count(r *run) {
	if s.task.Each != nil {
		s.wrote.Add(r.rec.Values)
	}
	switch r.rec.State {
	case runFailed:
		s.bad++
	case runCancelled:
		s.bad++
		s.cancelled++
	}
}

// judge ends a step whose runs have all ended.
func (s *step) judge() {
	if s.state != flow.Running || s.active > 0 || s.started < len(s.items) {
		return
	}
	switch {
	case s.bad > s.cancelled:
		s.state = flow.Failed
	case s.bad > 0:
		s.state = flow.Cancelled
	default:
		s.state = flow.Succeeded
	}
}

// written returns what the step wrote for later ones, nil before it has succeeded. With items, each value is a list with
// those of all items.
func (s *step) written() flow.Values {
	if s.state != flow.Succeeded || s.settled {
		return s.values
	}
	if s.values == nil {
		all := make([]*record.Run, len(s.runs))
		for i, r := range s.runs {
			all[i] = r.rec
		}
		s.values = flow.Join(all, s.task.Each != nil)
	}
	return s.values
}

// why says how a step has failed, after its name.
func (s *step) why() string {
	switch {
	case s.reason != "" && len(s.runs) > 0:
		return "failed: " + s.reason
	case s.reason != "":
		return "could not start: " + s.reason
	}
	for _, r := range s.runs {
		if r.rec.State == runFailed {
			return strings.TrimSuffix("failed: "+r.rec.Reason, ": ")
		}
	}
	return "was cancelled"
}

// failed returns the steps that make their run fail.
func (f *runFlow) failed() (all []*step) {
	for _, s := range f.steps {
		if s.state.Bad() {
			all = append(all, s)
		}
	}
	return all
}

// namesOfSteps lists steps in a reason, which people read in a message: at most ten by name.
func namesOfSteps(steps []*step) string {
	names := make([]string, min(len(steps), 10))
	for i := range names {
		names[i] = steps[i].name
	}
	if more := len(steps) - len(names); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	}
	return strings.Join(names, ", ")
}

// sources returns what the parameters of the run's tasks can come from.
func (f *runFlow) sources(w *run) *flow.Sources {
	out := &flow.Sources{Parameters: w.rec.Parameters, Task: func(name string) (flow.Values, bool) {
		s := f.byName[name]
		return s.written(), s.state == flow.Succeeded
	}}
	if w.rec.Instant != 0 && f.spec.Schedule != nil {
		out.Interval = flow.IntervalOf(w.rec.Since, w.rec.Instant, w.job.deploy(w.rec.Deploy).class.location())
	}
	return out
}

// linkFlows restores the progress of unfinished runs of workflows.
func (l *loader) linkFlows() {
	for _, c := range l.coverages {
		if j := l.core.jobByKey[c.Job]; j != nil {
			j.coverage = c
		}
	}
	for _, j := range l.core.jobByKey {
		j.workflow = l.core.jobByKey[j.rec.Workflow]
		for _, d := range j.deploys {
			l.core.dependents.note(j, d)
		}
	}
	parts := map[string][]*run{} // by the key of the workflow's run
	for _, r := range l.runs {
		if p := r.rec.Part; p != nil {
			key := record.RunKey(p.Job, p.Run)
			parts[key] = append(parts[key], r)
		}
	}
	for key, w := range l.runs {
		if w.rec.State != runActive || w.job.kind() != api.KindWorkflow {
			continue
		}
		w.flow = newRunFlow(w)
		byTask := map[string][]*run{}
		for _, r := range parts[key] {
			r.owner = w
			byTask[r.rec.Part.Task] = append(byTask[r.rec.Part.Task], r)
		}
		for _, s := range w.flow.steps {
			runs := byTask[s.name]
			slices.SortFunc(runs, func(a, b *run) int { return cmp.Compare(a.rec.Part.Item, b.rec.Part.Item) })
			w.flow.adopt(w, s, runs)
		}
	}
}

// Flows describes the progress of all unfinished runs of workflows, and the use of pools. The next leader works out the same
// from the journal.
func (c *Core) Flows() map[string]string {
	all := map[string]string{}
	for _, j := range c.jobByKey {
		for w := j.runs.first; w != nil; w = w.next {
			if w.flow == nil {
				continue
			}
			var b strings.Builder
			for _, s := range w.flow.steps {
				if s.state.Ended() {
					fmt.Fprintf(&b, "%s is %s, %d runs are active\n", s.name, s.state, s.active)
				} else {
					fmt.Fprintf(&b, "%s has started %d runs, %d are active\n", s.name, s.started, s.active)
				}
			}
			all["run "+w.rec.Id+" of "+j.rec.Key] = b.String()
		}
	}
	for name, p := range c.pools.byName {
		if p.used > 0 {
			all["pool "+name] = fmt.Sprintf("%d slots are in use", p.used)
		}
	}
	return all
}
