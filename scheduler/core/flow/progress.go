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
	Values  Values          // what it wrote for later ones

	passed bool // a task after it has started, so it does not start any more
}

// passed returns the tasks after which others have started. One without runs among them was skipped for the failure of another,
// which a user has then marked as succeeded.
func passed(spec *api.Spec, runs map[string][]*record.Run) map[string]bool {
	all := map[string]bool{}
	for name, t := range spec.Tasks {
		if len(runs[name]) > 0 && t.When != api.WhenFailed {
			for _, need := range t.AllNeeds() {
				all[need] = true
			}
		}
	}
	return all
}

// Progress works out the tasks of a workflow's run from records, each after those that it needs. Its tasks' runs are by name, in
// any order.
func Progress(spec *api.Spec, zone *time.Location, w *record.Run, runs map[string][]*record.Run) []*Task {
	byName := map[string]*Task{}
	sources := &Sources{Parameters: w.Parameters, Interval: IntervalOf(w.Since, w.Instant, zone), Task: func(name string) (Values, bool) {
		return byName[name].Values, byName[name].State == Succeeded
	}}
	passed := passed(spec, runs)
	var all []*Task
	for _, name := range spec.TaskNames() {
		t := &Task{Name: name, Spec: spec.Tasks[name], Runs: runs[name], passed: passed[name]}
		slices.SortFunc(t.Runs, func(a, b *record.Run) int { return cmp.Compare(a.Part.Item, b.Part.Item) })
		byName[name], all = t, append(all, t)
		for _, s := range w.Settled {
			if s.Task == name {
				t.Settled = s
			}
		}
		t.judge(w, byName, sources)
	}
	return all
}

// judge works out the state of a task from those of the tasks before it.
func (t *Task) judge(w *record.Run, byName map[string]*Task, sources *Sources) {
	var needs []State
	skipped := false
	t.ReadyAt = w.StartedAt
	for _, name := range t.Spec.AllNeeds() {
		need := byName[name]
		needs, skipped = append(needs, need.State), skipped || need.Values.Skips(t.Name)
		if end := need.EndedAt(); need.State.Ended() && t.ReadyAt != 0 {
			t.ReadyAt = max(t.ReadyAt, end)
		} else if t.Spec.When != api.WhenFailed {
			t.ReadyAt = 0
		}
	}
	if items, err := sources.Items(t.Spec.Each); err == nil {
		t.Items = len(items)
	}
	switch next := Next(t.Spec.When, needs); {
	case t.Settled != nil && (t.Settled.State != record.RunState_RUN_STATE_FAILED || len(t.Runs) == 0):
		t.State, t.Reason, t.Values = StateOf(t.Settled.State), t.Settled.Reason, ParseValues(t.Settled.Values)
	case len(t.Runs) > 0:
		t.count(w)
	case w.StartedAt == 0 && w.State.Terminal():
		t.State = Skipped
	case next == Skipped, next == Running && skipped:
		t.State, t.Reason = Skipped, whySkipped(t, byName, skipped)
	case next == Running && t.Spec.Each != nil && t.Items == 0 && !w.Cancel:
		t.State = Succeeded
	case next == Running && t.passed && !w.Cancel:
		t.State, t.Reason = Skipped, "the tasks after it had already started"
	case w.State.Terminal():
		t.State = Cancelled
	case w.StartedAt == 0:
		t.Reason = w.Reason
	case next == Running:
		t.Reason = "waits for its turn"
		if t.Spec.Pool != "" {
			t.Reason = "waits for the pool " + t.Spec.Pool
		}
	default:
		t.Reason = "waits for " + strings.Join(t.open(byName), ", ")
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
	case cancelled > 0:
		t.State = Cancelled
	default:
		t.State, t.Values = Succeeded, Join(t.Runs, t.Spec.Each != nil)
	}
	if t.Settled != nil {
		t.Reason = t.Settled.Reason
	}
}

// open returns the tasks that this one waits for.
func (t *Task) open(byName map[string]*Task) (names []string) {
	for _, name := range t.Spec.AllNeeds() {
		if !byName[name].State.Ended() {
			names = append(names, name)
		}
	}
	return names
}

func whySkipped(t *Task, byName map[string]*Task, decided bool) string {
	for _, name := range t.Spec.AllNeeds() {
		switch need := byName[name]; {
		case decided && need.Values.Skips(t.Name):
			return name + " has decided to skip it"
		case !decided && t.Spec.When != api.WhenFailed && need.State.Bad():
			return name + " " + need.State.String()
		}
	}
	if t.Spec.When == api.WhenFailed {
		return "nothing before it failed"
	}
	return "everything before it was skipped"
}

// EndedAt returns when the last run of the task ended, 0 if it had none.
func (t *Task) EndedAt() (at int64) {
	for _, r := range t.Runs {
		at = max(at, r.EndedAt)
	}
	return at
}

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
	for _, t := range tasks {
		again[t.Name] = slices.Contains(from, t.Name) || len(from) == 0 && t.State != Succeeded || t.State.Bad() ||
			slices.ContainsFunc(t.Spec.AllNeeds(), func(name string) bool { return again[name] })
		if again[t.Name] || t.State != Succeeded {
			continue
		}
		settled := t.Settled
		if settled == nil {
			settled = &record.Settled{Task: t.Name, State: record.RunState_RUN_STATE_SUCCEEDED, Values: t.Values.Text(), Run: run}
		}
		kept = append(kept, settled)
	}
	return kept
}
