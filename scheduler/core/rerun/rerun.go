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

// errUnfinished is worded to follow the ID of the earlier run.
var errUnfinished = errors.New("has not ended yet: cancel it first, or wait for its end")

// Inherit gives a run the parameters, variables, group, priority, retries, resources and pinned deploy of the one that
// it repeats, unless it has its own. isKept reports whether a deploy of the job is still kept.
func Inherit(run *core.NewRun, earlier *record.Run, isKept func(deploy uint32) bool) error {
	if !canRerun(earlier) {
		return errUnfinished
	}
	if p := earlier.Parent; p.GetIsTeardown() {
		return fmt.Errorf("is a teardown, which runs only as part of its workflow: "+
			"`perigee workflow rerun %s/%s --task %s` repeats it", p.Job, p.Run, p.Task)
	}
	run.Replaces = earlier
	run.CountsFor = cmp.Or(earlier.Instant, earlier.CountsFor)
	parameters := explicitParameters(earlier)
	maps.Copy(parameters, run.Parameters)
	run.Parameters, run.Group = parameters, cmp.Or(run.Group, earlier.Group)
	if len(earlier.Env) > 0 {
		env := maps.Clone(earlier.Env)
		maps.Copy(env, run.Env)
		run.Env = env
	}
	run.Resources = run.Resources.Or(earlier.Resources.API())
	if earlier.OwnPriority && run.Priority == nil {
		run.Priority = new(int(earlier.Priority))
	}
	if earlier.OwnRetries && run.Retries == nil {
		run.Retries = new(int(earlier.Retries))
	}
	if earlier.Pinned && run.Deploy == 0 {
		if !isKept(earlier.Deploy) {
			return fmt.Errorf("was started with deploy %d, which is no longer kept: name another one, "+
				"with `deploy` or --deploy", earlier.Deploy)
		}
		run.Deploy = earlier.Deploy
	}
	return nil
}

// ChangedInput names a parameter or variable for which a requested rerun has another value than the earlier run, or
// returns "". Such a run does other work, so it is no rerun. declared are the parameters of the job.
func ChangedInput(run *core.NewRun, earlier *record.Run, declared map[string]api.Parameter) string {
	for _, name := range slices.Sorted(maps.Keys(run.Parameters)) {
		before, hadValue := earlier.Parameters[name]
		p := declared[name]
		if !hadValue && p.Default != nil { // a deploy has added the parameter since
			before, hadValue = *p.Default, true
		}
		if hadValue && !isSameValue(p, name, run.Parameters[name], before) {
			return "parameter " + name
		}
	}
	for _, name := range slices.Sorted(maps.Keys(run.Env)) {
		if before, hadValue := earlier.Env[name]; !hadValue || before != run.Env[name] {
			return "variable " + name
		}
	}
	return ""
}

func isSameValue(p api.Parameter, name, a, b string) bool {
	typed := api.Parameter{Type: p.Type}
	canonicalA, errA := typed.Check(name, a)
	canonicalB, errB := typed.Check(name, b)
	isEquivalent := errA == nil && errB == nil && canonicalA == canonicalB
	return a == b || isEquivalent
}

// KeepDefaults gives a rerun the values that the earlier run had by default, where a deploy has changed or removed that
// default since. A workflow needs it only to retry teardowns: otherwise it repeats the tasks that a change concerns.
func KeepDefaults(run *core.NewRun, declared map[string]api.Parameter) {
	for name, before := range run.Replaces.Parameters {
		p, isDeclared := declared[name]
		_, isGiven := run.Parameters[name]
		isStillDefault := p.Default != nil && isSameValue(p, name, *p.Default, before)
		if isDeclared && !isGiven && !isStillDefault {
			run.Parameters[name] = before
		}
	}
}

// Detach turns a rerun with a changed input into a new run, after Inherit. It keeps the other inputs, but no result of
// the earlier run, and repairs no failure. group is the one that the request names.
func Detach(run *core.NewRun, group string) error {
	if run.Replaces.Since != 0 {
		return errors.New("covers an interval, which only a rerun with the same parameters can repair: " +
			"leave out the parameters, or start a new run")
	}
	run.RerunOf, run.Replaces, run.CountsFor, run.Group = "", nil, 0, group
	return nil
}

// canRerun reports whether a run has ended, or only waits for marks, so that a rerun replaces it.
func canRerun(r *record.Run) bool { return r.State.Terminal() || flow.CarriedFailure(r) != nil }

// explicitParameters returns the parameters that a run was started with, without defaults.
func explicitParameters(r *record.Run) map[string]string {
	parameters := make(map[string]string, len(r.Given))
	for _, name := range r.Given {
		parameters[name] = r.Parameters[name]
	}
	return parameters
}

// MaxBytes limits the data that the reruns of one request inherit from earlier runs, and the task names in its
// response.
const MaxBytes = 8 << 20

// Budget counts the bytes that the reruns of one request inherit. A small request can name large runs.
type Budget struct{ bytes int }

// IsHalfSpent reports whether a caller that may split its request should begin the next part.
func (b *Budget) IsHalfSpent() bool { return b.bytes > MaxBytes/2 }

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
		b.bytes += perEntry + 8*len(s.Kept.GetDigests())
	}
	b.bytes += core.KeptValuesSize(run.Settled)
	if b.bytes > MaxBytes {
		return fmt.Errorf("is one too many: with it, the reruns keep more than %d MiB of parameters, "+
			"values and tasks; repeat fewer runs per request", MaxBytes>>20)
	}
	return nil
}
