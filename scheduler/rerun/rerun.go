// Package rerun builds the runs that repeat earlier ones. It is pure: callers read the earlier runs.
package rerun

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The errors continue the ID of the earlier run.
var (
	errUnfinished = errors.New("has not ended yet: cancel it first, or wait for its end")
	errForgotten  = errors.New("is too old, since it is no longer known what its tasks did: start a new run for its interval")
	errSucceeded  = errors.New("has succeeded, so nothing has to run again: name a task in from, or start a new run")
)

// Inherit gives a run the parameters, variables, group, priority, retries and pinned deploy of the one that it repeats,
// unless it has its own. isKept reports whether a deploy of the job is still kept.
func Inherit(run *core.NewRun, earlier *record.Run, isKept func(deploy uint32) bool) error {
	if !earlier.State.Terminal() {
		return errUnfinished
	}
	parameters := given(earlier)
	maps.Copy(parameters, run.Parameters)
	run.Parameters, run.Group = parameters, cmp.Or(run.Group, earlier.Group)
	if len(earlier.Env) > 0 {
		env := maps.Clone(earlier.Env)
		maps.Copy(env, run.Env)
		run.Env = env
	}
	if earlier.OwnPriority && run.Priority == nil {
		run.Priority = new(int(earlier.Priority))
	}
	if earlier.OwnRetries && run.Retries == nil {
		run.Retries = new(int(earlier.Retries))
	}
	if earlier.Pinned && run.Deploy == 0 {
		if !isKept(earlier.Deploy) {
			return fmt.Errorf("was started with deploy %d, which is no longer kept: name another one, with `deploy` or --deploy", earlier.Deploy)
		}
		run.Deploy = earlier.Deploy
	}
	return nil
}

// given returns the parameters that a run was started with, without defaults.
func given(r *record.Run) map[string]string {
	parameters := make(map[string]string, len(r.Given))
	for _, name := range r.Given {
		parameters[name] = r.Parameters[name]
	}
	return parameters
}

// Workflow returns the run that repeats the tasks in from with everything after them, or without any, the tasks that did
// not succeed. It uses the newest definition. tasks are those of the earlier run, or nil if they are no longer known.
func Workflow(earlier *record.Run, tasks []*flow.Task, from []string) (core.NewRun, error) {
	if !earlier.State.Terminal() {
		return core.NewRun{}, errUnfinished
	}
	if tasks == nil {
		return core.NewRun{}, errForgotten
	}
	kept := flow.Keep(earlier.Id, tasks, from)
	if len(kept) == len(tasks) {
		return core.NewRun{}, errSucceeded
	}
	return core.NewRun{Parameters: given(earlier), Group: earlier.Group, RerunOf: earlier.Id,
		Flow: core.Flow{Instant: earlier.Instant, Unawaited: earlier.StartedAt != 0, Settled: kept}}, nil
}

// Mark makes a rerun treat a task as succeeded, with the values that it would have written.
func Mark(run *core.NewRun, task string, values map[string]string, actor string) {
	run.Settled = append(slices.DeleteFunc(run.Settled, func(s *record.Settled) bool { return s.Task == task }),
		&record.Settled{Task: task, State: record.RunState_RUN_STATE_SUCCEEDED, Values: flow.Values(values).Text(), By: actor})
}

// Describe says which of the earlier run's tasks a rerun repeats.
func Describe(run core.NewRun, tasks []*flow.Task) api.Rerunning {
	out, kept := api.Rerunning{Run: run.RerunOf, Tasks: []string{}}, map[string]bool{}
	for _, s := range run.Settled {
		kept[s.Task] = true
	}
	for _, t := range tasks {
		if kept[t.Name] {
			out.Keeps = append(out.Keeps, t.Name)
		} else {
			out.Tasks = append(out.Tasks, t.Name)
		}
	}
	return out
}

// MaxBytes limits what the reruns of one request inherit from earlier runs, and the task names in its response.
const MaxBytes = 8 << 20

// Budget counts the bytes that the reruns of one request inherit. A small request can name large runs.
type Budget struct{ bytes int }

// Add counts a rerun of a run with that many tasks, and fails once the request exceeds MaxBytes.
func (b *Budget) Add(run core.NewRun, tasks int) error {
	const perEntry = 32
	b.bytes += perEntry * tasks
	for _, m := range []map[string]string{run.Parameters, run.Env} {
		for name, value := range m {
			b.bytes += perEntry + len(name) + len(value)
		}
	}
	for _, s := range run.Settled {
		b.bytes += perEntry + len(s.Values) + len(s.Reason)
	}
	if b.bytes > MaxBytes {
		return fmt.Errorf("is one too many: with it, the reruns keep more than %d MiB of parameters, values and tasks; repeat fewer runs per request", MaxBytes>>20)
	}
	return nil
}
