package core

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// since returns the start of the interval that a run of a workflow covers, 0 for other runs.
func (j *job) since(instant int64) int64 {
	if instant == 0 || j.cron == nil || j.kind() != api.KindWorkflow {
		return 0
	}
	return Before(j.cron, instant)
}

// refuseForWorkflow returns an error if runs of a workflow have settings that only runs with a task of their own can use.
func refuseForWorkflow(j *job, all []NewRun) *Error {
	if j.kind() == api.KindWorkflow && slices.ContainsFunc(all, func(n NewRun) bool { return len(n.Env) > 0 || n.Retries != nil || n.Priority != nil }) {
		return &Error{Kind: Invalid, Detail: fmt.Sprintf("%s is a workflow, whose runs take no env, retries or priority: set them for its tasks in the job file, or pass parameters", j.rec.Key)}
	}
	return nil
}

// chooseIntervals sets the intervals of a workflow's runs that a user has started, and refuses a second run of an interval.
func (rn *runs) chooseIntervals(j *job, all []NewRun) ([]NewRun, *Error) {
	if j.kind() != api.KindWorkflow || j.cron == nil {
		return all, nil
	}
	rn.decideCron(j) // the last interval may have ended just now
	all, chosen := slices.Clone(all), map[int64]bool{}
	for i := range all {
		n := &all[i]
		if n.Instant == 0 {
			n.Instant = Before(j.cron, rn.wall()/1000+1)
		} else if at := j.cron.Next(time.Unix(n.Instant-1, 0)); at.Unix() != n.Instant {
			return nil, &Error{Kind: Invalid, Detail: fmt.Sprintf("no interval of %s ends at %s: the next one after it ends at %s", j.rec.Key,
				time.Unix(n.Instant, 0).UTC().Format(time.RFC3339), at.Format(time.RFC3339))}
		}
		if n.Instant > rn.wall()/1000 {
			return nil, conflict("the interval of %s that ends at %s is not over", j.rec.Key, time.Unix(n.Instant, 0).UTC().Format(time.RFC3339))
		}
		if other := j.coveringRun(n.Instant); other != "" {
			return nil, conflict("run %s of %s covers the same interval: wait for it, or cancel it", other, j.rec.Key)
		}
		if chosen[n.Instant] {
			return nil, conflict("two of these runs of %s cover the interval that ends at %s: an interval has one run at a time", j.rec.Key,
				time.Unix(n.Instant, 0).UTC().Format(time.RFC3339))
		}
		chosen[n.Instant] = true
	}
	return all, nil
}

// backfill starts a run for each interval in a range that has had no successful one.
func (fs *flows) backfill(j *job, op Backfill, actor string) (Result, *Error) {
	switch {
	case j.kind() != api.KindWorkflow || j.cron == nil:
		return Result{}, conflict("%s is no workflow with a schedule, so there are no intervals to fill", j.rec.Key)
	case j.rec.Paused && !op.Plan:
		return Result{}, conflict("%s is paused: resume it first", j.rec.Key)
	}
	if !op.Plan {
		fs.runs.decideCron(j) // the last interval may have ended just now
	}
	through := min(op.To, fs.wall()/1000)
	instants, more := j.cron.Between(time.Unix(op.From, 0), time.Unix(through, 0), api.MaxItems)
	if more > 0 {
		return Result{}, &Error{Kind: Invalid, Detail: fmt.Sprintf("the range has more than %d intervals of %s: fill it in parts", api.MaxItems, j.rec.Key)}
	}
	result := Result{Job: j.rec.Key, Revision: j.rec.Revision, Deploy: j.rec.Deploy}
	var starts []int64 // of result.Instants
	var since int64
	coverage := fs.coverageOf(j)
	for i, at := range instants {
		instant := at.Unix()
		if i == 0 {
			since = Before(j.cron, instant)
		}
		if since >= op.From && j.coveringRun(instant) == "" && (op.Again || !covers(coverage, instant)) {
			result.Instants, starts = append(result.Instants, instant), append(starts, since)
		}
		since = instant
	}
	fs.charge(len(instants) * unitsPerInstant)
	if len(result.Instants) == 0 {
		return result, nil
	}
	values, problems := j.target().class.bind(&fs.ledger, nil)
	if len(problems) > 0 {
		return Result{}, conflict("%s", missingDefault(j, problems[0]))
	}
	if op.Plan {
		return result, nil
	}
	size := fs.runs.storedSize(values)
	if size*len(starts) > MaxRequestInput {
		return Result{}, requestTooLarge(j.rec.Key, MaxRequestInput/size, len(starts))
	}
	if err := fs.runs.checkShare(j, len(starts), len(starts)*bulkOf(size)); err != nil {
		return Result{}, err
	}
	group := "backfill-" + fs.nextID()
	fs.runs.accept(j, len(starts), nil, func(i int) (*record.Run, binding) {
		instant := result.Instants[i]
		return &record.Run{Id: instantID(instant) + "-" + fs.nextID(), Instant: instant, Since: starts[i],
			State: runWaiting, Deploy: j.rec.Deploy, Group: group, Abreast: uint32(max(op.Abreast, 1)),
			RequestedBy: actor}, values
	}, &result)
	fs.touch(j)
	result.Changed, result.Group = true, group
	return result, nil
}

// settleTask marks a task as succeeded, so that those after it can start.
func (fs *flows) settleTask(j *job, op SettleTask, actor string) (Result, *Error) {
	w := fs.runs.findRun(j.rec.Key, op.Run)
	switch {
	case w == nil:
		return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf("%s has no unfinished run %s", j.rec.Key, op.Run)}
	case w.flow == nil:
		return Result{}, conflict("run %s of %s has not started: %s", op.Run, j.rec.Key,
			cmp.Or(w.rec.Reason, "waits for its turn"))
	}
	n := w.flow.graph.Node(op.Task)
	if n == nil {
		return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf("run %s of %s has no task %s: it has %s", op.Run,
			j.rec.Key, op.Task, w.flow.graph.Spec.TaskNames())}
	}
	result := Result{Job: j.rec.Key, Revision: j.rec.Revision, Deploy: w.rec.Deploy, Runs: []string{op.Run}}
	if w.flow.state(n) == flow.Succeeded {
		return result, nil
	}
	mark := &record.Settled{Task: n.Name, State: runSucceeded, Values: flow.Values(op.Values).Text(), By: actor}
	if err := w.class().checkInput(w.binding().size(), nil, withSettled(w.rec.Settled, mark)); err != nil {
		return Result{}, &Error{Kind: Invalid, Detail: fmt.Sprintf("run %s of %s: %v", op.Run, j.rec.Key, err)}
	}
	fs.settle(w, w.flow.step(n), mark)
	result.Changed = true
	return result, nil
}

// needing returns an unfinished run of another workflow that runs a job, or the job of one of its tasks; nil if there
// is none. Its next leader needs the job's runs even if they have ended.
func (s *state) needing(j *job) *run {
	all := []*job{j}
	if j.kind() == api.KindWorkflow {
		all = append(all, s.partsOf(j)...)
	}
	for _, needed := range all {
		if w := s.dependents.running(needed); w != nil {
			return w
		}
	}
	return nil
}

// running returns an unfinished run of a workflow with a task that names a job in run, and has run it or still may.
// The workflow that the job belongs to does not count, since they are removed together.
func (ds dependents) running(j *job) *run {
	for _, workflow := range ds[j.rec.Key] {
		if workflow == j.workflow {
			continue
		}
		for _, w := range workflow.runs.begun.runs {
			for _, n := range w.flow.graph.Running(j.rec.Key) {
				if s := w.flow.steps[n.Index]; !w.flow.state(n).Ended() || s != nil && len(s.runs) > 0 {
					return w
				}
			}
		}
	}
	return nil
}
