package core

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A run's record holds its input, and later its output values or its resolved tasks (Run.settled). All of it must fit
// in one journal entry. Each has its own limit, but the limits add up to more than an entry.
const (
	// maxRunBody limits the sum. The rest of an entry is for the run's reason, names and numbers.
	maxRunBody = 478 << 10
	// maxInput limits the parameters and variables of a run, and the values that it keeps, together. Released versions
	// allowed 100 parameters of 4 KiB.
	maxInput = 410 << 10
	// MaxKeptValues limits the values of tasks that a workflow run keeps instead of rerunning them.
	MaxKeptValues = 256 << 10
	// maxKeptReasons limits the reasons why tasks of a run could not start. Later tasks fail without theirs.
	maxKeptReasons = 64 << 10
	// maxDetails limits the details of the outcomes of a run's tasks. Later tasks record only their state.
	maxDetails = 256 << 10
	// maxItemsInput limits the parameters that the items of a task get together.
	maxItemsInput = 64 << 20
	// MaxRequestInput limits the total bytes that the runs of one request store: parameters, variables and resolved
	// tasks, including any inherited from earlier runs.
	MaxRequestInput = api.MaxRunsInput

	// Maximum encoding overhead of a map entry, a resolved task, an outcome, its detail and an item.
	entryOverhead    = 12
	resolvedOverhead = 28
	outcomeOverhead  = 11
	detailOverhead   = 56
	itemOverhead     = 10
	// inputsSize is the encoded size of the digests of a resolved task's inputs.
	inputsSize = 21
)

func sizeOf(texts map[string]string) (n int) {
	for name, text := range texts {
		n += len(name) + len(text)
	}
	return n
}

func resolvedSize(all []*record.ResolvedTask) (n int) {
	for _, s := range all {
		n += len(s.Task) + len(s.Reason) + len(s.Values) + len(s.By) + len(s.Run) + len(s.FollowedBy)
		n += resolvedOverhead
		if s.Kept != nil {
			n += proto.Size(s.Kept) + itemOverhead
		}
		if s.Inputs != nil {
			n += inputsSize
		}
		for _, name := range s.Replaces {
			n += len(name) + itemOverhead
		}
	}
	return n
}

// KeptValuesSize returns the bytes of resolved tasks that count against MaxKeptValues.
func KeptValuesSize(all []*record.ResolvedTask) (n int) {
	for _, s := range all {
		n += len(s.Values)
		for _, values := range s.Kept.GetValues() {
			n += len(values)
		}
	}
	return n
}

func detailSize(d *record.OutcomeDetail) int {
	if d == nil {
		return 0
	}
	n := detailOverhead + len(d.Reason) + len(d.Run)
	for _, item := range d.FailedItems {
		n += itemOverhead + len(item.Name) + len(item.Run)
	}
	return n
}

func progressSize(p *record.Progress) (n int) {
	for _, o := range p.GetTasks() {
		n += outcomeOverhead + detailSize(o.Detail)
	}
	return n
}

// spaceForDetails returns how many bytes a run's record has left for the details of outcomes.
func spaceForDetails(w *run) int {
	space := maxRunBody - w.class().bodySize(w.binding().size(), nil, w.rec.Resolved)
	for _, s := range w.rec.Resolved {
		space -= len(s.Reason)
	}
	return min(space, maxDetails)
}

// maxEncodedSize returns an upper bound on the encoded size of a run's input.
func maxEncodedSize(parameters, env map[string]string, resolved []*record.ResolvedTask) int {
	return sizeOf(parameters) + sizeOf(env) + (len(parameters)+len(env))*entryOverhead + resolvedSize(resolved)
}

// requestTooLarge returns the error for a request of which only the first runs fit into MaxRequestInput.
func requestTooLarge(job string, fit, runs int) *Error {
	return &Error{Kind: Invalid, Detail: fmt.Sprintf("these %d runs of %s have more than %d MiB of parameters, "+
		"variables and kept values together: start at most %d in one request", runs, job, MaxRequestInput>>20, fit)}
}

// inputSize returns the bytes of a run's parameters and variables.
func (r *run) inputSize() int { return r.binding().size() + sizeOf(r.rec.Env) }

// bodySize returns the size that a run's record can reach, without the reasons of resolved tasks. A workflow run
// reserves space for the state and failure of every task, and any other run for its output values.
func (cl *class) bodySize(parameters int, env map[string]string, resolved []*record.ResolvedTask) int {
	size := parameters + sizeOf(env) + len(env)*entryOverhead + resolvedSize(resolved)
	if cl.spec.Kind != api.KindWorkflow {
		return size + api.MaxValues
	}
	g := cl.tasksGraph()
	size += g.NameBytes + len(g.Nodes)*(resolvedOverhead+outcomeOverhead)
	for _, s := range resolved {
		if size -= len(s.Reason); g.Node(s.Task) != nil {
			size -= len(s.Task) + resolvedOverhead
		}
	}
	return size
}

// checkInput returns an error if a run's parameters, variables and kept tasks exceed the size limits.
func (cl *class) checkInput(parameters int, env map[string]string, kept []*record.ResolvedTask) error {
	values := KeptValuesSize(kept)
	switch given, body := parameters+sizeOf(env), cl.bodySize(parameters, env, kept); {
	case given > maxInput:
		return fmt.Errorf("its parameters and variables have %d KiB together, and at most %d KiB are allowed: "+
			"put large data in a store, and pass only its location",
			given>>10, maxInput>>10)
	case values > min(MaxKeptValues, maxInput-given):
		return fmt.Errorf("the values of the tasks that do not run again have %d KiB, and it keeps at most %d KiB: "+
			"repeat it from an earlier task",
			values>>10, min(MaxKeptValues, maxInput-given)>>10)
	case body > maxRunBody:
		return fmt.Errorf("with the results of its tasks, its record would have %d KiB, and at most %d KiB are "+
			"allowed: pass smaller parameters or values, or repeat it from an earlier task",
			(body+1023)>>10, maxRunBody>>10)
	}
	return nil
}

// fitReasons returns a run's resolved tasks, omitting the latest reasons that do not fit in its record.
func fitReasons(w *run, resolved []*record.ResolvedTask) []*record.ResolvedTask {
	isCopy := false
	space := min(maxKeptReasons, maxRunBody-w.class().bodySize(w.binding().size(), nil, resolved))
	for i, s := range resolved {
		if space -= len(s.Reason); space >= 0 || s.Reason == "" {
			continue
		}
		if !isCopy {
			resolved, isCopy = slices.Clone(resolved), true
		}
		resolved[i] = &record.ResolvedTask{Task: s.Task, State: s.State, Run: s.Run, Kept: s.Kept, Inputs: s.Inputs,
			FollowedBy: s.FollowedBy, Replaces: s.Replaces}
	}
	return resolved
}

// withResolved returns a copy of all with added appended, replacing any entry for the same task.
func withResolved(all []*record.ResolvedTask, added *record.ResolvedTask) []*record.ResolvedTask {
	return append(slices.DeleteFunc(slices.Clone(all), func(s *record.ResolvedTask) bool {
		return s.Task == added.Task
	}), added)
}

// checkItemsInput returns an error if the items of a task would each store too many bytes that they have in common.
func checkItemsInput(common, items int) error {
	if common*items > maxItemsInput {
		return fmt.Errorf("each of its %d items would get %d KiB of parameters, and together they may get %d MiB: "+
			"put large data in a store, and pass only its location",
			items, common>>10, maxItemsInput>>20)
	}
	return nil
}

// reportedValues returns the values in a task's report for its run's record, nil if there are none. Executors report
// only valid values, and fail a task that writes invalid ones.
func reportedValues(r *api.Report) []byte {
	if text := flow.ParseValues([]byte(r.Values)).Text(); len(text) <= api.MaxValues {
		return text
	}
	return nil
}
