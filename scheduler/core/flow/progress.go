package flow

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Task is the recorded state of one task in a workflow run.
type Task struct {
	*Node
	State   State
	Overrun record.Overrun
	Detail  *record.OutcomeDetail // never nil; must not be changed
	Runs    []*record.Run         // in the order of their items
	Settled *record.ResolvedTask  // nil if there is none
	Sources *Sources              // of its inputs

	stopping bool    // it was marked, and has runs that have not ended
	output   *Output // see Output
}

// Progress returns the tasks of a workflow run, in graph order. runs has the child runs by task name, in any order. If
// the run's progress is final, only Values and Items need them.
func (g *Graph) Progress(zone *time.Location, w *record.Run, runs map[string][]*record.Run) []*Task {
	all := g.Recorded(zone, w, runs)
	for _, t := range all {
		t.complete(w)
	}
	return all
}

// Recorded is like Progress, but derives nothing: a task without an outcome waits, and its Detail may be nil.
func (g *Graph) Recorded(zone *time.Location, w *record.Run, runs map[string][]*record.Run) []*Task {
	all := make([]*Task, len(g.Nodes))
	sources := &Sources{Parameters: w.Parameters, Interval: IntervalOf(w.Since, w.Instant, zone)}
	sources.Task = func(name string) (*Output, State) {
		t := all[g.Node(name).Index]
		return t.Output(), t.State
	}
	sources.Partial = func(name string) *Output {
		t := all[g.Node(name).Index]
		return NewOutput(t.Node, PartialValues(t.Node, t.Settled, t.itemValues()).Text())
	}
	for i, n := range g.Nodes {
		all[i] = &Task{Node: n, Runs: runs[n.Name], Sources: sources.For(n)}
		slices.SortFunc(all[i].Runs, func(a, b *record.Run) int { return cmp.Compare(a.Parent.Item, b.Parent.Item) })
	}
	for _, s := range w.Resolved {
		if n := g.Node(s.Task); n != nil {
			all[n.Index].Settled = s
		}
	}
	for _, o := range w.Progress.GetTasks() {
		if int(o.Task) < len(g.byRank) && int(o.State) < len(stateNames) {
			t := all[g.byRank[o.Task].Index]
			t.State, t.Overrun, t.Detail = State(o.State), o.Overrun, o.Detail
		}
	}
	return all
}

// complete derives the state that the record omits: tasks that the run never reached, and the counts of a running task.
func (t *Task) complete(w *record.Run) {
	switch {
	case t.State != Waiting:
	case t.Settled.GetState().Terminal():
		t.State = StateOf(t.Settled.State)
	case w.State.Terminal() && w.StartedAt == 0 && StateOf(w.State) != Cancelled:
		t.State = Skipped
	case w.State.Terminal():
		t.State = Cancelled
	}
	t.stopping = t.IsMarkedOrKept() &&
		slices.ContainsFunc(t.Runs, func(r *record.Run) bool { return !r.State.Terminal() })
	if d := t.Detail; d == nil || t.State == Running {
		t.Detail = &record.OutcomeDetail{
			ReadyAt: d.GetReadyAt(), Items: max(d.GetItems(), uint32(len(t.Runs))), Kept: d.GetKept(),
		}
		Summarize(t.Detail, t.Runs)
	}
}

// IsQueued reports whether the task was decided to run, but none of its items has started. People see it as waiting.
func (t *Task) IsQueued() bool { return t.State == Running && len(t.Runs) == 0 }

// StartsNoMore reports whether the items that have not started never will. w is the task's run.
func (t *Task) StartsNoMore(w *record.Run) bool {
	return t.State.Ended() || t.Overrun == StoppedAsLate || t.IsCancelledBy(w.Stop) || t.Settled.GetState().Terminal()
}

// Reason explains the task's state. all has the tasks of its run w.
func (t *Task) Reason(w *record.Run, all []*Task) string {
	hasNotStarted := t.State == Waiting || t.IsQueued()
	isStarved := w.Reason != "" && !w.TimedOut && !w.IsStopping()
	switch {
	case t.State == Waiting && w.StartedAt == 0, hasNotStarted && t.IsCancelledBy(w.Stop), t.IsQueued() && isStarved:
		return w.Reason
	case t.IsQueued() && t.Task.Pool != "":
		return "waits for the pool " + t.Task.Pool
	case hasNotStarted:
		var awaited []string
		for _, n := range t.Needs {
			if all[n.Index].State == Waiting && n.IsCancelledBy(w.Stop) {
				continue
			}
			if t.State == Waiting && !all[n.Index].State.Ended() {
				awaited = append(awaited, n.Name)
			} else if t.State == Waiting && all[n.Index].stopping {
				awaited = append(awaited, n.Name+" to stop")
			}
		}
		return "waits for " + cmp.Or(strings.Join(awaited, ", "), "its turn")
	case t.Settled.GetState().Terminal():
		return ReasonOf(t.Settled)
	}
	return t.Detail.Reason
}

// Item is an item of a mapped task in one run.
type Item struct {
	Text   string
	Run    *record.Run // nil if it has none in this run
	Kept   bool        // it succeeded in an earlier run
	Values []byte
}

// Items returns the items of a mapped task, or nil if the run has not expanded it.
func (t *Task) Items() []Item {
	if t.Task.Each == nil {
		return nil
	}
	notExpanded := t.Detail.Items == 0 && t.State != Succeeded
	succeededWithoutRuns := t.IsMarkedOrKept() && len(t.Runs) == 0
	if notExpanded || succeededWithoutRuns {
		return nil
	}
	list, _ := t.Sources.Items(t.Task.Each) // empty if the task could not start
	items := make([]Item, list.Len())
	kept := MatchKept(t.Node, list, t.Settled.GetKept())
	for i := range items {
		items[i].Text = list.At(i)
		items[i].Values, items[i].Kept = kept[i]
	}
	for _, r := range t.Runs {
		i := max(int(r.Parent.Item)-1, 0)
		for len(items) <= i { // a run may have been started for a value that is no list
			items = append(items, Item{})
		}
		items[i].Run, items[i].Values = r, r.Values
	}
	return items
}

// IsMarkedOrKept reports whether the task was marked, or kept as a whole.
func (t *Task) IsMarkedOrKept() bool {
	return t.Settled.GetState() == record.RunState_RUN_STATE_SUCCEEDED
}

// Values returns the task's output values. It joins the values of all items, so call it only to show or store them.
func (t *Task) Values() Values {
	switch {
	case t.State != Succeeded:
		return nil
	case t.IsMarkedOrKept():
		return ParseValues(t.Settled.Values)
	case t.Task.Each == nil:
		return ParseValues(t.ownValues())
	}
	var texts [][]byte
	for _, item := range t.Items() {
		texts = append(texts, item.Values)
	}
	values := Join(texts)
	if only := t.Settled.GetKept().GetOnly(); len(only) > 0 {
		return values.Only(only) // the other lists would have holes
	}
	return values
}

func (t *Task) ownValues() []byte {
	if len(t.Runs) == 0 {
		return nil
	}
	return t.Runs[0].Values
}

// Output returns the output of the task, nil unless it has succeeded.
func (t *Task) Output() *Output {
	switch {
	case t.output != nil, t.State != Succeeded:
	case t.IsMarkedOrKept():
		t.output = ResolvedOutput(t.Node, t.Settled)
	case t.Task.Each == nil:
		t.output = NewOutput(t.Node, t.ownValues())
	default:
		items := t.Items()
		t.output = NewMappedOutput(t.Node, len(items))
		for i, item := range items {
			t.output.AddItem(i, item.Values)
		}
	}
	return t.output
}
