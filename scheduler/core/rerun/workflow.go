package rerun

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxNamedTasks is how many tasks a message names.
const maxNamedTasks = 5

// These errors are worded to follow the ID of the earlier run.
var (
	errTooOld = errors.New(
		"is too old, since it is no longer known what its tasks did: start a new run for its interval")
	errNoTeardownRetry = errors.New("is too old, or superseded by a newer run of its interval: " +
		"clean up by hand, and then mark its teardown")
	errNothingToUndo = errors.New("was skipped or missed, so its teardowns have nothing to undo")
	errSucceeded     = errors.New("has succeeded, so nothing has to run again: " +
		"name a task to repeat, with `from` or --task, or start a new run")
)

// Workflow is a request to continue a run of a workflow.
type Workflow struct {
	Earlier *record.Run
	Tasks   []*flow.Task // of the earlier run; nil if they are no longer known
	Graph   *flow.Graph  // the definition that will run
	// SupersededBy is the ID of a newer run that began with the same interval and parameters, if there is one.
	SupersededBy string

	From []string             // tasks to repeat with everything downstream, besides those that did not succeed
	Mark *record.ResolvedTask // a task that a user marks; other failed tasks then stay failed
	// Parameters are those that the rerun is given; nil if they are the earlier run's.
	Parameters map[string]string
	// AfterCleanup is the request's choice for results that a cleanup may have deleted; "" if it makes none.
	AfterCleanup api.AfterCleanup
	// DefaultsOf returns the default parameters of a batch job that a task runs. It may be nil.
	DefaultsOf func(job string) map[string]string
	// Resolve returns a child run with all its parameters. It is needed with DefaultsOf.
	Resolve func(*record.Run) *record.Run
}

// planner decides which tasks a rerun keeps.
type planner struct {
	Workflow
	earlier map[string]*flow.Task
	results map[string]*record.ResolvedTask // of keepTask, which joins the values of all items

	inputs   map[string]*record.Inputs // of inputsOf
	cleanups []*flow.Task              // see findCleanups

	undone, undoneSetups map[string]bool
}

// repetition is how much of a task runs again, although the table of reruns would keep it.
type repetition int

const (
	newItems repetition = iota + 1
	allItems
)

// repetitions has the tasks that a rerun repeats because their results are out of date, or gone.
type repetitions map[*flow.Node]repetition

// add adds repetitions, and reports whether any goes further than before. Since r only grows, planning ends.
func (r repetitions) add(more repetitions) (hasGrown bool) {
	for n, extent := range more {
		if extent > r[n] {
			r[n], hasGrown = extent, true
		}
	}
	return hasGrown
}

func newPlanner(w Workflow) *planner {
	p := &planner{Workflow: w, earlier: map[string]*flow.Task{}, results: map[string]*record.ResolvedTask{},
		inputs: map[string]*record.Inputs{}}
	for _, t := range w.Tasks {
		p.earlier[t.Name] = t
	}
	p.findUndone()
	p.findCleanups()
	return p
}

// earlierTask returns a task as it was in the earlier run. A new task was skipped.
func (p *planner) earlierTask(n *flow.Node) *flow.Task {
	return cmp.Or(p.earlier[n.Name], &flow.Task{Node: n, State: flow.Skipped})
}

// resolvedTasks returns what the rerun starts with. A repeated task repeats its downstream tasks, which may need
// further results, so it plans again until nothing is missing.
func (p *planner) resolvedTasks() ([]*record.ResolvedTask, error) {
	if p.isTeardownsOnly() {
		return p.keptForTeardowns(), nil
	}
	needed := repetitions{}
	for {
		kept := p.keptTasks(needed)
		runs, _ := p.Graph.Preview(kept)
		more := p.changedTasks(kept, runs)
		if len(more) == 0 {
			more = p.neededSetups(kept, runs)
		}
		if len(more) == 0 {
			var err error
			if more, err = p.cleanedResults(kept); err != nil {
				return nil, err
			}
		}
		if len(more) == 0 {
			return kept, p.checkTeardownValues(kept)
		}
		if !needed.add(more) {
			return nil, fmt.Errorf("needs new results of %s, but cannot repeat that: start a new run", listTasks(more))
		}
	}
}

// Check returns why the earlier run cannot be continued in this way, as far as that is known without planning.
func (w Workflow) Check() error {
	earlier := w.Earlier
	neverRan := earlier.State == record.RunState_RUN_STATE_SKIPPED ||
		earlier.State == record.RunState_RUN_STATE_MISSED
	switch {
	case !canRerun(earlier):
		return errUnfinished
	case earlier.Missed > 1:
		return fmt.Errorf("stands for %d intervals: backfill them", earlier.Missed)
	case w.isTeardownsOnly() && neverRan:
		return errNothingToUndo
	case w.isTeardownsOnly() && (w.SupersededBy != "" || w.Tasks == nil):
		return errNoTeardownRetry
	case w.SupersededBy != "":
		return fmt.Errorf("is superseded by run %s of the same interval, so its results may be stale: "+
			"continue that run instead", w.SupersededBy)
	case w.Tasks == nil:
		return errTooOld
	case earlier.State == record.RunState_RUN_STATE_SUCCEEDED && len(w.From) == 0 && w.Mark == nil:
		return errSucceeded
	}
	return nil
}

// Plan returns the run that continues the earlier one, and a preview of its tasks.
func (w Workflow) Plan() (core.NewRun, api.Rerunning, error) {
	if err := w.Check(); err != nil {
		return core.NewRun{}, api.Rerunning{}, err
	}
	earlier := w.Earlier
	if w.Parameters == nil {
		w.Parameters = explicitParameters(earlier)
	}
	p := newPlanner(w)
	kept, err := p.resolvedTasks()
	if err != nil {
		return core.NewRun{}, api.Rerunning{}, err
	}
	p.recordHistory(kept)
	if core.KeptValuesSize(kept) > core.MaxKeptValues {
		for i, s := range kept {
			kept[i] = withUsedValues(w.Graph.Node(s.Task), s)
		}
	}
	preview := p.preview(kept)
	preview.Warnings = slices.Concat(preview.Warnings, p.rollbackWarnings(kept), w.intervalWarnings(preview.Tasks))
	for _, name := range w.From {
		if slices.Contains(preview.Skips, name) {
			return core.NewRun{}, api.Rerunning{},
				fmt.Errorf("would skip %s: repeat it from the upstream task that decides that", name)
		}
	}
	run := core.NewRun{Parameters: maps.Clone(w.Parameters), Group: earlier.Group,
		RerunOf: earlier.Id, Replaces: earlier, Flow: core.Flow{
			Instant: earlier.Instant, Since: earlier.Since, Zone: earlier.Zone, MaxParallel: earlier.MaxParallel,
			SkipUpstreamWait: earlier.SkipUpstreamWait, Settled: kept,
			FirstRun: cmp.Or(earlier.FirstRun, earlier.Id), TeardownsOnly: w.isTeardownsOnly()}}
	isOutstanding := func(s *record.ResolvedTask) bool { return s.Cleanup == flow.Outstanding }
	if run.TeardownsOnly && slices.ContainsFunc(kept, isOutstanding) {
		KeepDefaults(&run, w.Graph.Spec.Parameters)
	}
	return run, preview, nil
}

// keptTasks returns the tasks and items that do not run again. It follows the table in
// docs/reference/workflow-rules.md.
func (p *planner) keptTasks(needed repetitions) (kept []*record.ResolvedTask) {
	forced, repeated, skips := map[*flow.Node]bool{}, map[*flow.Node]bool{}, flow.Skips{}
	for _, name := range p.From {
		forced[p.Graph.Node(name)] = true
	}
	marked := p.Graph.Node(p.Mark.GetTask())
	for _, n := range p.Graph.Nodes {
		t := p.earlierTask(n)
		var s *record.ResolvedTask
		switch {
		case n == marked:
			s = p.keepMark(n, p.Mark, needed)
			repeated[n] = s.Cleanup == flow.AfterRepeat && needsAny(n, repeated)
		case n.IsTeardown():
			s = p.outstanding(n, !needsAny(n, repeated))
			forced[n] = forced[n] || needsAny(n, forced)
			repeated[n] = s != nil || needsAny(n, repeated)
		case skips[n] != nil && t.State != flow.Succeeded:
			forced[n] = false
		case forced[n] || needsAny(n, forced):
			forced[n], repeated[n] = true, true
		case needed[n] == allItems:
			repeated[n] = true
		case t.Settled.GetBy() != "" && !p.undone[n.Name]:
			s = p.keepMark(n, t.Settled, needed)
			repeated[n] = s.Cleanup == flow.AfterRepeat && needsAny(n, repeated)
		case needsAny(n, repeated):
			repeated[n] = true
		case needed[n] == newItems:
			repeated[n] = true
			if items := p.keepItems(t); items != nil {
				s = &record.ResolvedTask{Task: n.Name, Kept: items}
			}
		case t.State == flow.Succeeded:
			s = p.keepTask(t)
		case t.State == flow.Failed && marked != nil && !slices.Contains(n.Needs, marked):
			s = p.keepFailure(t)
		default:
			// A run that was cancelled before it began has decided nothing, so its kept results stay valid.
			wasDecided := p.Earlier.StartedAt != 0 || t.Settled.GetState().Terminal()
			repeated[n] = p.earlier[n.Name] == nil || t.State.IsFailure() && wasDecided
			if items := p.keepItems(t); items != nil && n.Task.Each != nil {
				s = &record.ResolvedTask{Task: n.Name, Kept: items}
			}
		}
		if s != nil {
			kept = append(kept, s)
			skips.AddResolved(n, s)
		}
	}
	return kept
}

// needsAny reports whether a direct upstream task is in a set. A teardown only waits for failure handlers.
func needsAny(n *flow.Node, set map[*flow.Node]bool) bool {
	return slices.ContainsFunc(n.Needs, func(need *flow.Node) bool {
		return set[need] && !(n.IsTeardown() && need.Task.When == api.WhenFailed)
	})
}

// keepMark returns the record of a mark. Its downstream tasks wait for upstream results that are made again.
func (p *planner) keepMark(n *flow.Node, mark *record.ResolvedTask, needed repetitions) *record.ResolvedTask {
	for other := range needed {
		if n.IsDownstreamOf(other) {
			mark = proto.CloneOf(mark)
			mark.Cleanup = flow.AfterRepeat
			break
		}
	}
	return mark
}

// recordHistory adds to the kept results what later reruns need to know of them, since they read only one run.
func (p *planner) recordHistory(kept []*record.ResolvedTask) {
	for i, s := range kept {
		n := p.Graph.Node(s.Task)
		if !p.hasEarlierResults(s) || n.IsTeardown() {
			continue
		}
		kept[i] = proto.CloneOf(s)
		kept[i].FollowedBy = p.lastOf(p.cleanupsAfter(p.earlier[s.Task]))
		if s.By == "" {
			kept[i].Inputs = p.inputsOf(p.earlier[s.Task])
		}
	}
}

// hasEarlierResults reports whether a resolved task or some of its items have succeeded before this request.
func (p *planner) hasEarlierResults(s *record.ResolvedTask) bool {
	if s.Task == p.Mark.GetTask() {
		t := p.earlier[s.Task]
		return t != nil && t.Task.Each != nil && p.keepItems(t) != nil
	}
	return s.State == record.RunState_RUN_STATE_SUCCEEDED || s.Kept != nil
}

func (p *planner) keepTask(t *flow.Task) *record.ResolvedTask {
	if t.Settled.GetState().Terminal() {
		return p.withUndone(t.Settled)
	}
	if p.results[t.Name] == nil {
		p.results[t.Name] = p.withUndone(&record.ResolvedTask{Task: t.Name, State: record.RunState_RUN_STATE_SUCCEEDED,
			Values: t.Values().Text(), Run: p.Earlier.Id,
			NoItems: t.Task.Each != nil && len(t.Runs) == 0 && len(t.Items()) == 0})
	}
	return p.results[t.Name]
}

// keepFailure carries a failed or cancelled task over to the rerun. The reason stays in the run in which the task
// ended: a thousand reasons would not fit in a record.
func (p *planner) keepFailure(t *flow.Task) *record.ResolvedTask {
	s := &record.ResolvedTask{Task: t.Name, State: record.RunState_RUN_STATE_FAILED,
		Run: cmp.Or(t.Settled.GetRun(), p.Earlier.Id), Kept: p.keepItems(t)}
	if len(p.Graph.Teardowns) > 0 {
		s.Values = t.WrittenValues().Text()
	}
	if t.State != flow.Failed {
		s.State = record.RunState_RUN_STATE_CANCELLED
	}
	return s
}

// keepItems returns the items of a task that have succeeded in its run or an earlier one, nil if there are none.
func (p *planner) keepItems(t *flow.Task) *record.KeptItems {
	if p.undoneSetups[t.Name] {
		return nil
	}
	if t.IsMarkedOrKept() {
		return p.splitItems(t)
	}
	if len(t.Runs) == 0 && t.State != flow.Succeeded {
		return t.Settled.GetKept()
	}
	kept := &record.KeptItems{}
	for _, item := range t.Items() {
		if item.Kept {
			kept.Only = t.Settled.Kept.Only
		} else if item.Run.GetState() != record.RunState_RUN_STATE_SUCCEEDED ||
			flow.NewOutput(t.Node, item.Values).Check(1) != nil {
			continue
		}
		kept.Digests, kept.Values = append(kept.Digests, flow.Digest(item.Text)), append(kept.Values, item.Values)
	}
	if len(kept.Digests) == 0 {
		return nil
	}
	return compact(kept)
}

func compact(kept *record.KeptItems) *record.KeptItems {
	if !slices.ContainsFunc(kept.Values, func(values []byte) bool { return len(values) > 0 }) {
		kept.Values = nil
	}
	return kept
}

// withUsedValues returns a resolved task with only the values that other tasks read.
func withUsedValues(n *flow.Node, s *record.ResolvedTask) *record.ResolvedTask {
	used := n.UsedValues()
	trimmed := &record.ResolvedTask{Task: s.Task, State: s.State, By: s.By, Run: s.Run, NoItems: s.NoItems,
		Cleanup: s.Cleanup, FollowedBy: s.FollowedBy, Inputs: s.Inputs, Replaces: s.Replaces,
		Overran: s.Overran, Values: flow.ParseValues(s.Values).Only(used).Text()}
	if flow.CanKeep(n, s.Kept) {
		kept := &record.KeptItems{Digests: s.Kept.Digests, Only: used}
		for _, values := range s.Kept.Values {
			kept.Values = append(kept.Values, flow.ParseValues(values).Only(used).Text())
		}
		trimmed.Kept = compact(kept)
	}
	return trimmed
}

func (p *planner) preview(kept []*record.ResolvedTask) api.Rerunning {
	out := api.Rerunning{Run: p.Earlier.Id, Tasks: []string{}, Warnings: p.removedTeardownWarnings()}
	runs, skipped := p.Graph.Preview(kept)
	for _, n := range runs {
		out.Tasks = append(out.Tasks, n.Name)
	}
	for _, n := range skipped {
		out.Skips = append(out.Skips, n.Name)
	}
	for _, s := range kept {
		if s.State == record.RunState_RUN_STATE_SUCCEEDED {
			out.Keeps = append(out.Keeps, s.Task)
		} else if n := flow.CountKept(p.Graph.Node(s.Task), s.Kept); n > 0 {
			if out.KeptItems == nil {
				out.KeptItems = map[string]int{}
			}
			out.KeptItems[s.Task] = n
		}
	}
	return out
}
