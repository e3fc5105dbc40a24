package flow

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Task is a task of a workflow in one of its runs.
type Task struct {
	Name    string
	Spec    *api.WorkflowTask
	State   State
	Reason  string          // why it could not start, or does not
	Items   int             // how many it has, if that is known
	Runs    []*record.Run   // by item
	ReadyAt int64           // when the tasks before it had ended, 0 if they have not
	Settled *record.Settled // see there

	node    *Node
	output  *Output // see written
	endedAt int64
}

// Progress is Graph.Progress for a caller that reads a single run.
func Progress(spec *api.Spec, zone *time.Location, w *record.Run, runs map[string][]*record.Run) []*Task {
	return NewGraph(spec).Progress(zone, w, runs)
}

// Progress works out the tasks of a workflow's run from records, each after those that it needs. Its tasks' runs are by
// name, in any order. It takes linear time.
func (g *Graph) Progress(zone *time.Location, w *record.Run, runs map[string][]*record.Run) []*Task {
	all := make([]*Task, len(g.Nodes))
	for i, n := range g.Nodes {
		t := &Task{Name: n.Name, Spec: n.Task, Runs: runs[n.Name], node: n}
		slices.SortFunc(t.Runs, func(a, b *record.Run) int { return cmp.Compare(a.Part.Item, b.Part.Item) })
		for _, r := range t.Runs {
			t.endedAt = max(t.endedAt, r.EndedAt)
		}
		all[i] = t
	}
	for _, s := range w.Settled {
		if n := g.Node(s.Task); n != nil {
			all[n.Index].Settled = s
		}
	}
	sources := &Sources{Parameters: w.Parameters, Interval: IntervalOf(w.Since, w.Instant, zone)}
	sources.Task = func(name string) (*Output, bool) {
		t := all[g.Node(name).Index]
		return t.written(), t.State == Succeeded
	}
	for _, t := range all {
		t.judge(w, all, sources)
	}
	return all
}

// Needs returns the names of the tasks that this one needs, sorted.
func (t *Task) Needs() (names []string) {
	for _, n := range t.node.Needs {
		names = append(names, n.Name)
	}
	return names
}

// Values returns what the task wrote for later ones. It joins the values of all items, so call it only to show or keep
// them.
func (t *Task) Values() Values {
	switch {
	case t.State != Succeeded:
		return nil
	case t.Settled != nil:
		return ParseValues(t.Settled.Values)
	}
	return Join(t.Runs, t.Spec.Each != nil)
}

// written returns the output of the task, nil unless it has succeeded.
func (t *Task) written() *Output {
	switch {
	case t.output != nil, t.State != Succeeded:
	case t.Settled != nil:
		t.output = NewOutput(t.node, t.Settled.Values)
	case t.Spec.Each == nil:
		t.output = NewOutput(t.node, t.Runs[0].Values)
	default:
		t.output = NewOutput(t.node, nil)
		for i, r := range t.Runs {
			t.output.AddItem(i, r.Values)
		}
	}
	return t.output
}

// passed reports whether a task after this one has started. If this one has no runs, it was skipped for the failure of
// another, which a user has then marked as succeeded.
func (t *Task) passed(all []*Task) bool {
	return slices.ContainsFunc(t.node.Next, func(n *Node) bool {
		return n.Task.When != api.WhenFailed && len(all[n.Index].Runs) > 0
	})
}

// ReasonOf returns why a settled task has failed, "" if it has not. A run keeps a limited amount of reasons.
func ReasonOf(s *record.Settled) string {
	if s.Reason == "" && s.State == record.RunState_RUN_STATE_FAILED {
		return "the reason is not kept, since too many tasks of this run have failed: see those that failed first"
	}
	return s.Reason
}

// judge works out the state of a task from those of the tasks before it.
func (t *Task) judge(w *record.Run, all []*Task, sources *Sources) {
	needs := make([]State, len(t.node.Needs))
	skipped := false
	t.ReadyAt = w.StartedAt
	for i, n := range t.node.Needs {
		need := all[n.Index]
		needs[i], skipped = need.State, skipped || need.written().Skips(t.Name)
		if need.State.Ended() && t.ReadyAt != 0 {
			t.ReadyAt = max(t.ReadyAt, need.endedAt)
		} else if t.Spec.When != api.WhenFailed {
			t.ReadyAt = 0
		}
	}
	if items, err := sources.Items(t.Spec.Each); err == nil {
		t.Items = items.Len()
	}
	switch next := Next(t.Spec.When, needs); {
	case t.Settled != nil && (t.Settled.State != record.RunState_RUN_STATE_FAILED || len(t.Runs) == 0):
		t.State, t.Reason = StateOf(t.Settled.State), ReasonOf(t.Settled)
	case len(t.Runs) > 0:
		t.count(w)
	case w.StartedAt == 0 && w.State.Terminal():
		t.State = Skipped
	case next == Skipped, next == Running && skipped:
		t.State, t.Reason = Skipped, whySkipped(t, all, skipped)
	case next == Running && t.Spec.Each != nil && t.Items == 0 && !w.Cancel:
		t.State = Succeeded
	case next == Running && t.passed(all) && !w.Cancel:
		t.State, t.Reason = Skipped, "the tasks after it had already started"
	case w.State.Terminal():
		t.State = Cancelled
	case w.StartedAt == 0:
		t.Reason = w.Reason
	case next == Running && w.Reason != "" && !w.Cancel: // too much is pending
		t.Reason = w.Reason
	case next == Running:
		t.Reason = "waits for its turn"
		if t.Spec.Pool != "" {
			t.Reason = "waits for the pool " + t.Spec.Pool
		}
	default:
		t.Reason = "waits for " + strings.Join(t.open(all), ", ")
	}
}

// count works out the state of a task from its runs.
func (t *Task) count(w *record.Run) {
	active, failed, cancelled := 0, 0, 0
	for _, r := range t.Runs {
		switch s := StateOf(r.State); {
		case !s.Ended():
			active++
		case s == Failed:
			failed++
		case s == Cancelled:
			cancelled++
		}
	}
	switch {
	case active > 0, len(t.Runs) < t.Items && !w.State.Terminal() && t.Settled == nil:
		t.State = Running
	case failed > 0 || t.Settled != nil:
		t.State = Failed
	case cancelled > 0, len(t.Runs) < t.Items:
		t.State = Cancelled
	default:
		t.State = Succeeded
	}
	if t.Settled != nil {
		t.Reason = ReasonOf(t.Settled)
	}
}

// open returns the tasks that this one waits for.
func (t *Task) open(all []*Task) (names []string) {
	for _, n := range t.node.Needs {
		if !all[n.Index].State.Ended() {
			names = append(names, n.Name)
		}
	}
	return names
}

func whySkipped(t *Task, all []*Task, decided bool) string {
	for _, n := range t.node.Needs {
		switch need := all[n.Index]; {
		case decided && need.written().Skips(t.Name):
			return n.Name + " has decided to skip it"
		case !decided && t.Spec.When != api.WhenFailed && need.State.Bad():
			return n.Name + " " + need.State.String()
		}
	}
	if t.Spec.When == api.WhenFailed {
		return "nothing before it failed"
	}
	return "everything before it was skipped"
}

// EndedAt returns when the last run of the task ended, 0 if it had none.
func (t *Task) EndedAt() int64 { return t.endedAt }

// Main returns the run of the task that matters most: the first that failed, or else the last. It is nil if there is none.
func (t *Task) Main() *record.Run {
	for _, r := range t.Runs {
		if r.State == record.RunState_RUN_STATE_FAILED {
			return r
		}
	}
	if n := len(t.Runs); n > 0 {
		return t.Runs[n-1]
	}
	return nil
}

// Keep returns the tasks that do not run again when a run is repeated. from has the tasks to run again, with everything that comes
// after them; if it is empty, that is what has not succeeded.
func Keep(run string, tasks []*Task, from []string) (kept []*record.Settled) {
	again := map[string]bool{}
	for _, name := range from {
		again[name] = true
	}
	for _, t := range tasks {
		again[t.Name] = again[t.Name] || len(from) == 0 && t.State != Succeeded || t.State.Bad() ||
			slices.ContainsFunc(t.node.Needs, func(n *Node) bool { return again[n.Name] })
		if again[t.Name] || t.State != Succeeded {
			continue
		}
		settled := t.Settled
		if settled == nil {
			settled = &record.Settled{Task: t.Name, State: record.RunState_RUN_STATE_SUCCEEDED,
				Values: t.Values().Text(), Run: run}
		}
		kept = append(kept, settled)
	}
	return kept
}
