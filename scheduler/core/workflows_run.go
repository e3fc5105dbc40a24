package core

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// workflowRun is the in-memory state of an active workflow run. Run.progress persists it; see workflows_outcomes.go.
type workflowRun struct {
	run     *run
	graph   *flow.Graph
	undone  *flow.UndoneSetups // nil until a task of a rerun begins
	tasks   []*workflowTask    // by node index; nil for tasks not yet reached
	sources flow.Sources
	skips   flow.Skips
	views   flow.Views // of the current advance
	items   int        // of all tasks that have started
	ended   []*run     // child runs that have ended since it last advanced
	held    []*run     // child runs that retention drops once it has ended

	advances      int    // how often it has been advanced
	woken         bool   // it is in state.wokenRuns, or in the backlog
	starved       bool   // it is in childLoad.starved
	starvedReason string // why its last advance could not start a task; see workflows.starvedReason
	resized       bool   // Run.settled has changed, and with it the space for details

	stop record.RunStop // as of its last advance; it cancels the tasks that the run has not reached
}

// workflowTask is the state of one task in a workflow run.
type workflowTask struct {
	node    *flow.Node
	name    string
	spec    *api.WorkflowTask
	state   flow.State
	reason  string // why it does not run, or why it could not start or continue
	readyAt int64  // when it was decided to run
	overrun record.Overrun
	outcome *record.Outcome // as last recorded; nil while it waits
	waiter  *poolWaiter     // nil until it asks for a pool slot
	retries runHeap         // child runs that need a pool slot again, after a backoff
	paused  runHeap         // child runs whose retry waits for the end of a pause

	items     flow.Items     // a single empty one for a task without each
	input     *taskInput     // while items are left to start
	started   int            // position of the next item to start
	kept      map[int][]byte // the items that succeeded in earlier runs, by position
	active    int            // how many of its runs have not ended
	succeeded int            // items that have succeeded, including kept ones
	failed    int
	runs      []*run // in the order of their items
	launched  bool   // one of its ended runs had reached an agent; only known in workflows with teardowns
	output    *flow.Output
	partial   *flow.Output         // see partialOutput
	resolved  *record.ResolvedTask // nil if there is none

	cancelReason string // why its runs are cancelled; "" if they are not
	cancelNext   int    // index of the next one to cancel
}

func newWorkflowRun(l *ledger, w *run) *workflowRun {
	cl := w.class()
	g := cl.tasksGraph()
	f := &workflowRun{run: w, graph: g, tasks: make([]*workflowTask, len(g.Nodes)), skips: flow.Skips{},
		views: flow.Views{}}
	f.sources = flow.Sources{Parameters: w.binding().all(), Task: func(name string) (*flow.Output, flow.State) {
		n := g.Node(name)
		return f.output(n), f.state(n)
	}}
	f.sources.Interval = flow.IntervalOf(w.rec.Since, w.rec.Instant, w.location())
	f.sources.Partial = func(name string) *flow.Output { return f.partialOutput(l, g.Node(name)) }
	for _, done := range w.rec.Resolved {
		if n := g.Node(done.Task); n != nil {
			f.resolve(l, f.task(n), done)
		}
	}
	l.charge(len(g.Nodes) / visitsPerUnit)
	return f
}

// task returns the state of a workflow task, creating it when the run first reaches the task.
func (f *workflowRun) task(n *flow.Node) *workflowTask {
	if f.tasks[n.Index] == nil {
		f.tasks[n.Index] = &workflowTask{node: n, name: n.Name, spec: n.Task, state: f.state(n)}
	}
	return f.tasks[n.Index]
}

// taskOf returns the workflow task that started a child run.
func (f *workflowRun) taskOf(r *run) *workflowTask { return f.task(f.graph.Node(r.rec.Parent.Task)) }

// reached yields the tasks that the run has reached, in dependency order.
func (f *workflowRun) reached(yield func(*workflowTask) bool) {
	for _, s := range f.tasks {
		if s != nil && !yield(s) {
			return
		}
	}
}

func (f *workflowRun) state(n *flow.Node) flow.State {
	switch s := f.tasks[n.Index]; {
	case s != nil:
		return s.state
	case n.IsCancelledBy(f.stop) && !n.IsTeardown():
		return flow.Cancelled
	}
	return flow.Waiting
}

// output returns a task's output values, nil unless it has succeeded.
func (f *workflowRun) output(n *flow.Node) *flow.Output {
	if f.state(n) != flow.Succeeded {
		return nil
	}
	return f.tasks[n.Index].output
}

// resolve applies an entry of Run.settled to a task: a result kept from an earlier run, a recorded failure or a mark.
func (f *workflowRun) resolve(l *ledger, s *workflowTask, done *record.ResolvedTask) {
	l.charge(1 + len(done.Values)/parsedPerUnit)
	s.resolved = done
	f.undone = nil
	if !done.State.Terminal() {
		return
	}
	s.state, s.reason = flow.StateOf(done.State), flow.ReasonOf(done)
	if s.state == flow.Succeeded {
		s.output = flow.ResolvedOutput(s.node, done)
		f.skips.Add(s.output)
	}
	if done.By != "" {
		s.cancelReason = "marked as succeeded by " + done.By
	}
}

// isMarkedOrKept reports whether the task was marked as succeeded, or kept whole from an earlier run.
func (s *workflowTask) isMarkedOrKept() bool { return s.resolved.GetState() == runSucceeded }

// hasOverrun reports whether the task had not ended by the timeout of its run.
func (s *workflowTask) hasOverrun() bool { return s.overrun != flow.InTime }

// expand sets a task's items. Items that succeeded in earlier runs count as succeeded immediately.
func (f *workflowRun) expand(l *ledger, s *workflowTask, items flow.Items) {
	s.items = items
	f.items += items.Len()
	if s.spec.Each == nil || s.isMarkedOrKept() {
		return
	}
	s.output = flow.NewMappedOutput(s.node, items.Len())
	s.kept = flow.MatchKept(s.node, items, s.resolved.GetKept())
	if s.kept == nil {
		return
	}
	for i := range items.Len() {
		values, ok := s.kept[i]
		l.charge(1 + len(items.At(i))/hashedPerUnit + len(values)/parsedPerUnit)
		if ok {
			s.output.AddItem(i, values)
			s.succeeded++
		}
	}
	s.output.IgnoreInvalidSkips()
	s.seek(0)
}

// seek moves to the first item from a position on that is not kept.
func (s *workflowTask) seek(from int) {
	for s.started = from; ; s.started++ {
		if _, ok := s.kept[s.started]; !ok {
			return
		}
	}
}

// decide evaluates a waiting task against the states of its upstream tasks.
func (f *workflowRun) decide(n *flow.Node) flow.Decision {
	isStopping := f.stop != flow.NotStopping // then tasks are cancelled while their upstream tasks still run
	return flow.Decide(n, func(need *flow.Node) flow.Decision {
		switch s := f.tasks[need.Index]; {
		case s == nil:
			return flow.Decision{State: f.state(need), FollowsUpstream: isStopping}
		case s.active > 0: // also if it was marked: it may write until it has stopped
			return flow.Decision{State: flow.Running}
		default:
			return flow.Decision{State: s.state, Reason: s.reason, Overran: s.hasOverrun(),
				NeedsTeardown:   s.launched || flow.NeedsTeardown(s.resolved),
				FollowsUpstream: isStopping || s.resolved.GetCleanup() == flow.AfterRepeat}
		}
	}, f.skips, f.views)
}

// recordChild adds the outcome and values of an ended child run to its task.
func (s *workflowTask) recordChild(l *ledger, r *run) {
	l.charge(1 + len(r.rec.Values)/parsedPerUnit)
	s.launched = s.launched || r.rec.Reach >= flow.Launched
	if r.rec.State == runFailed {
		s.failed++
	}
	if r.rec.State != runSucceeded || s.isMarkedOrKept() { // a mark's values take precedence
		return
	}
	s.succeeded++
	if s.spec.Each == nil {
		s.output = flow.NewOutput(s.node, r.rec.Values)
	} else {
		s.output.AddItem(int(r.rec.Parent.Item)-1, r.rec.Values)
	}
}

// endIfDone ends a task whose runs have all ended, and that starts no more.
func (f *workflowRun) endIfDone(s *workflowTask) {
	if s.state != flow.Running || s.active > 0 || s.started < s.items.Len() {
		return
	}
	if s.hasOverrun() && f.hasEndedInTime(s) {
		s.overrun = flow.InTime
	}
	switch {
	case s.failed > 0 || s.reason != "":
		s.state = flow.Failed
	case s.succeeded < s.items.Len():
		s.state = flow.Cancelled
	default:
		s.state = flow.Succeeded
		f.skips.Add(s.output)
	}
}

// workflowTask returns the task of an active workflow run that has started r, or nil. r may be nil.
func (r *run) workflowTask() *workflowTask {
	if r == nil || r.parent == nil || r.parent.workflow == nil {
		return nil
	}
	return r.parent.workflow.taskOf(r)
}
