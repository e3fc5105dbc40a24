package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The record of a run has what it was started with, and later the values that it writes. All of it has to fit into one entry of the
// journal. Each part has a limit of its own, but these add up to more.
const (
	// maxInput limits the parameters and variables of a run, and the values that it keeps, together. Released versions allowed 100
	// parameters of 4 KiB.
	maxInput = 410 << 10
	// maxKeptValues limits the values of tasks that a run of a workflow does not start again.
	maxKeptValues = 256 << 10
	// maxItemsInput limits the parameters that the items of a task get together: each has its own copy.
	maxItemsInput = 64 << 20
)

func sizeOf(texts map[string]string) (n int) {
	for name, text := range texts {
		n += len(name) + len(text)
	}
	return n
}

// checkInput returns an error if a run cannot have these parameters and variables, and keep the values of these tasks.
func checkInput(parameters, env map[string]string, kept []*record.Settled) error {
	values := 0
	for _, s := range kept {
		values += len(s.Values)
	}
	switch given := sizeOf(parameters) + sizeOf(env); {
	case given > maxInput:
		return fmt.Errorf("its parameters and variables have %d KiB together, and at most %d KiB are allowed: put large data in a store, and pass only its place",
			given>>10, maxInput>>10)
	case values > min(maxKeptValues, maxInput-given):
		return fmt.Errorf("the values of the tasks that do not run again have %d KiB, and it keeps at most %d KiB: repeat it from an earlier task",
			values>>10, min(maxKeptValues, maxInput-given)>>10)
	}
	return nil
}

// checkItemInput is checkInput for one of the items of a workflow's task.
func checkItemInput(parameters map[string]string, item string, items int) error {
	if shared := sizeOf(parameters) - len(item); shared*items > maxItemsInput {
		return fmt.Errorf("each of its %d items would get %d KiB of parameters, and together they may get %d MiB: put large data in a store, and pass only its place",
			items, shared>>10, maxItemsInput>>20)
	}
	return checkInput(parameters, nil, nil)
}

// valuesIn returns the values in a task's report for the record of its run, nil if there are none. Executors report only what is
// valid, and fail a task that writes anything else.
func valuesIn(r *api.Report) []byte {
	if text := flow.ParseValues([]byte(r.Values)).Text(); len(text) <= api.MaxValues {
		return text
	}
	return nil
}
