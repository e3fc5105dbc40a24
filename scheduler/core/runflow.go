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
	graph   *flow.Graph
	steps   []*step // by the index of their nodes; nil for tasks that it has not reached
	sources flow.Sources
	items   int    // of all tasks that have started
	ended   []*run // runs of its tasks that have ended since it last advanced
	held    []*run // runs of its tasks that retention drops once it has ended

	turns     []*pool // that it may use when it advances
	moved     bool    // it is in state.moved, or in the backlog
	starved   bool    // it is in partLoad.starved
	noRoom    string  // why its last advance could not start a task; see whyNoRoom
	cancelled bool    // the tasks that it has not reached are cancelled
}

// step is a task of a workflow in one of its runs.
type step struct {
	node   *flow.Node
	name   string
	task   *api.WorkflowTask
	state  flow.State
	reason string // why it could not start, or go on

	items     flow.Items // a single empty one for a task without each
	input     *taskInput // while items are left to start
	started   int        // how many items have started
	active    int        // how many of its runs have not ended
	bad       int        // how many items have failed or were cancelled
	cancelled int        // how many of those were cancelled
	runs      []*run     // by item
	output    *flow.Output
	settled   bool // see record.Settled

	cancelReason string // why its runs are cancelled; "" if they are not
	cancelNext   int    // index of the next one to cancel
}

func newRunFlow(l *ledger, w *run) *runFlow {
	cl := w.class()
	g := cl.tasksGraph()
	f := &runFlow{graph: g, steps: make([]*step, len(g.Nodes))}
	f.sources = flow.Sources{Parameters: w.binding().all(), Task: func(name string) (*flow.Output, bool) {
		n := g.Node(name)
		return f.output(n), f.state(n) == flow.Succeeded
	}}
	if w.rec.Instant != 0 && cl.spec.Schedule != nil {
		f.sources.Interval = flow.IntervalOf(w.rec.Since, w.rec.Instant, cl.location())
	}
	for _, done := range w.rec.Settled {
		if n := g.Node(done.Task); n != nil {
			f.step(n).settle(l, done)
		}
	}
	l.charge(len(g.Nodes) / visitsPerUnit)
	return f
}

// step returns the step of a task, and creates it if the run has not reached it before.
func (f *runFlow) step(n *flow.Node) *step {
	if f.steps[n.Index] == nil {
		f.steps[n.Index] = &step{node: n, name: n.Name, task: n.Task, state: f.state(n)}
	}
	return f.steps[n.Index]
}

// stepOf returns the step that has started a run.
func (f *runFlow) stepOf(r *run) *step { return f.step(f.graph.Node(r.rec.Part.Task)) }

// reached yields the steps that exist, each after those that it needs.
func (f *runFlow) reached(yield func(*step) bool) {
	for _, s := range f.steps {
		if s != nil && !yield(s) {
			return
		}
	}
}

func (f *runFlow) state(n *flow.Node) flow.State {
	switch s := f.steps[n.Index]; {
	case s != nil:
		return s.state
	case f.cancelled:
		return flow.Cancelled
	}
	return flow.Waiting
}

// output returns what a task wrote for later ones, nil unless it has succeeded.
func (f *runFlow) output(n *flow.Node) *flow.Output {
	if f.state(n) != flow.Succeeded {
		return nil
	}
	return f.steps[n.Index].output
}

// settle applies what the run has recorded about a task.
func (s *step) settle(l *ledger, done *record.Settled) {
	s.settled, s.state, s.reason = true, flow.StateOf(done.State), flow.ReasonOf(done)
	if s.state == flow.Succeeded {
		s.output = flow.NewOutput(s.node, done.Values)
	}
	if done.By != "" {
		s.cancelReason = "marked as succeeded by " + done.By
	}
	l.charge(1 + len(done.Values)/parsedPerUnit)
}

// adopt adds the runs of a task, which an earlier leader has started, in the order of their items.
func (f *runFlow) adopt(l *ledger, s *step, runs []*run) {
	s.runs, s.started = runs, len(runs)
	for _, r := range runs {
		if r.rec.State.Terminal() {
			s.count(l, r)
		} else {
			s.active++
		}
	}
	if items, err := f.sources.Items(s.task.Each); err == nil {
		s.items = items
		f.items += items.Len()
	}
	switch s.state {
	case flow.Succeeded: // a user has marked it, and its runs may still stop
		return
	case flow.Failed: // it could not go on with its other items
		s.bad++
		s.started = max(s.started, s.items.Len())
		if err := s.output.Check(s.items.Len()); err != nil {
			s.cancelReason = s.name + " has failed: " + err.Error()
		}
	}
	s.state = flow.Running
	s.judge()
}

// next returns what becomes of a task that waits.
func (f *runFlow) next(n *flow.Node) flow.State {
	var few [16]flow.State
	states := few[:0]
	for _, need := range n.Needs {
		state := f.state(need)
		if !state.Ended() && n.Task.When != api.WhenFailed {
			return flow.Waiting
		}
		states = append(states, state)
	}
	next := flow.Next(n.Task.When, states)
	skips := func(need *flow.Node) bool { return f.output(need).Skips(n.Name) }
	if next == flow.Running && slices.ContainsFunc(n.Needs, skips) {
		return flow.Skipped
	}
	return next
}

// passed reports whether a task after n has started. That is so if n was skipped for the failure of another, which a
// user has then marked as succeeded.
func (f *runFlow) passed(n *flow.Node) bool {
	return slices.ContainsFunc(n.Next, func(later *flow.Node) bool {
		s := f.steps[later.Index]
		return s != nil && len(s.runs) > 0 && later.Task.When != api.WhenFailed
	})
}

// count counts a run that has ended.
func (s *step) count(l *ledger, r *run) {
	switch {
	case s.state == flow.Succeeded: // the values of its mark count
	case s.task.Each == nil:
		s.output = flow.NewOutput(s.node, r.rec.Values)
	default:
		if s.output == nil {
			s.output = flow.NewOutput(s.node, nil)
		}
		s.output.AddItem(int(r.rec.Part.Item)-1, r.rec.Values)
	}
	l.charge(1 + len(r.rec.Values)/parsedPerUnit)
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
	if s.state != flow.Running || s.active > 0 || s.started < s.items.Len() {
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
	for s := range f.reached {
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
		if !r.rec.State.Terminal() {
			l.core.tenants.addRun(r, workflowOf(l.core.jobByKey, r))
		}
		if p := r.rec.Part; p != nil {
			key := record.RunKey(p.Job, p.Run)
			parts[key] = append(parts[key], r)
		}
	}
	for key, w := range l.runs {
		if w.rec.State != runActive || w.job.kind() != api.KindWorkflow {
			continue
		}
		l.core.trace.job(w.job, Loading)
		w.flow = newRunFlow(&l.core.ledger, w)
		l.core.tenants.countFlow(w, 1)
		byTask := map[string][]*run{}
		for _, r := range parts[key] {
			r.owner = w
			byTask[r.rec.Part.Task] = append(byTask[r.rec.Part.Task], r)
		}
		for _, n := range w.flow.graph.Nodes {
			runs := byTask[n.Name]
			if len(runs) == 0 {
				continue
			}
			slices.SortFunc(runs, func(a, b *run) int { return cmp.Compare(a.rec.Part.Item, b.rec.Part.Item) })
			w.flow.adopt(&l.core.ledger, w.flow.step(n), runs)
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
			for i, n := range w.flow.graph.Nodes {
				s := cmp.Or(w.flow.steps[i], &step{name: n.Name, state: w.flow.state(n)})
				if s.state.Ended() {
					fmt.Fprintf(&b, "%s is %s, %d runs are active\n", s.name, s.state, s.active)
				} else {
					fmt.Fprintf(&b, "%s has started %d runs, %d are active\n", s.name, len(s.runs), s.active)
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
