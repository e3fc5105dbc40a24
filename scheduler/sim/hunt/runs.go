package hunt

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/core/rerun"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// runGroup is the group of the runs that users start.
const runGroup = "build"

func (u *user) startRuns() {
	spec, n := u.specs[mainJob], u.size("runs: runs", api.MaxRunsPerCall)
	if s := spec.Schedule; s != nil && (spec.Kind == api.KindWorkflow || s.Overlap == api.OverlapForbid) {
		n = 1 // more are rejected
	}
	run, budget := core.NewRun{Group: runGroup, Parameters: map[string]string{}}, min(maxRunsBody/n-50, maxRunInput)
	if u.isLarge("input: given parameters") && len(spec.Parameters) > 1 {
		for i, text := range u.texts(listDimension{"input: given values", len(spec.Parameters) - 1, api.MaxValues, 10},
			&budget) {
			run.Parameters[fmt.Sprint("p", i+1)] = text
		}
	}
	if first, ok := spec.Parameters["p0"]; ok && first.Default == nil {
		run.Parameters["p0"] = append(slices.Clip(first.Values), "0")[0]
	}
	if u.isLarge("input: variables of runs") && spec.Kind != api.KindWorkflow {
		run.Env = byNumberedName("R",
			u.texts(listDimension{"input: given variables", maxParameters, maxParameter, 10}, &budget))
	}
	op := core.StartRuns{Job: mainJob, Runs: slices.Repeat([]core.NewRun{run}, n)}
	if u.isLarge("runs: sizes") && spec.Kind != api.KindWorkflow {
		for i := range op.Runs { // all differ, and are within the job's own resources
			op.Runs[i].Resources = &api.RunResources{
				CPUs: new(float64(1000-i%900) / 1000), Memory: new(api.Bytes(1+i%61) * api.MiB),
			}
		}
	}
	u.recordRuns(u.send(op, fmt.Sprintf("%d times %s", n, abridge(run))))
}

func (u *user) recordRuns(result core.Result, _ bool) { u.runs = append(u.runs, result.Runs...) }

// backfill backfills the range that precedes the previous backfill.
func (u *user) backfill() {
	interval := 24 * time.Hour
	if u.specs[mainJob].Schedule.Cron == "* * * * *" {
		interval = time.Minute
	}
	from := u.backfilled.Add(-interval * time.Duration(u.size("runs: intervals", api.MaxItems)))
	if from.Unix() < 0 {
		return
	}
	u.recordRuns(u.do(core.Backfill{Job: mainJob, From: from.Unix(), To: u.backfilled.Unix(),
		MaxParallel: u.size("runs: limit of a backfill", api.MaxItems), Plan: u.chance(10)}))
	u.backfilled = from
}

// pickRun returns the oldest or the newest run, or any. It prefers active runs.
func (u *user) pickRun() string {
	runs := slices.DeleteFunc(slices.Clone(u.runs), func(id string) bool {
		r, _ := u.records[record.RunKey(mainJob, id)].(*record.Run)
		return r.GetState() != record.RunState_RUN_STATE_ACTIVE
	})
	if len(runs) == 0 || u.chance(10) {
		runs = u.runs
	}
	return pick(u.dice, runs[0], runs[len(runs)-1], pick(u.dice, runs...))
}

func (u *user) cancel() {
	u.do(pick[core.Op](u.dice, core.CancelRun{Job: mainJob, Run: u.pickRun()},
		core.CancelRuns{Job: mainJob, Group: runGroup}))
}

func (u *user) mark() {
	task := pick(u.dice, "t0", "t0", fmt.Sprint("t", u.IntN(len(u.specs[mainJob].Tasks))))
	u.do(core.MarkTask{Job: mainJob, Run: u.pickRun(), Task: task, Values: u.values()})
}

// rerun cancels workflow runs, and reruns as many ended runs as the API allows.
func (u *user) rerun() {
	u.cancel()
	u.runRounds(2)
	ended, children := u.workflowRuns()
	op, graphs := core.StartRuns{Job: mainJob}, map[uint32]*flow.Graph{}
	var budget rerun.Budget
	for _, w := range ended[:min(len(ended), u.size("runs: reruns", api.MaxRunsPerCall))] {
		if graphs[w.Deploy] == nil {
			deploy, ok := u.records[record.DeployKey(mainJob, w.Deploy)].(*record.Deploy)
			if !ok {
				continue
			}
			graphs[w.Deploy] = flow.NewGraph(new(must(api.ParseSpec(deploy.Spec)).WithDefaults()))
		}
		tasks := graphs[w.Deploy].Progress(time.UTC, w, children[w.Id])
		run, _, err := rerun.Workflow{
			Earlier: w, Tasks: tasks, Graph: graphs[w.Deploy], From: []string{tasks[len(tasks)-1].Name},
			AfterCleanup: api.AfterCleanupKeep,
		}.Plan()
		if err != nil || budget.Add(run, len(tasks)) != nil {
			break
		}
		op.Runs = append(op.Runs, run)
	}
	if len(op.Runs) > 0 {
		u.recordRuns(u.send(op, fmt.Sprintf("%d reruns like %s", len(op.Runs), abridge(op.Runs[0]))))
	}
}

// workflowRuns returns the ended runs of mainJob, and the child runs by workflow run and task.
func (u *user) workflowRuns() (ended []*record.Run, children map[string]map[string][]*record.Run) {
	children = map[string]map[string][]*record.Run{}
	for _, key := range slices.Sorted(maps.Keys(u.records)) {
		if !strings.HasPrefix(key, record.PrefixRun) {
			continue
		}
		switch r := u.records[key].(*record.Run); {
		case r.Parent.GetJob() == mainJob:
			if children[r.Parent.Run] == nil {
				children[r.Parent.Run] = map[string][]*record.Run{}
			}
			children[r.Parent.Run][r.Parent.Task] = append(children[r.Parent.Run][r.Parent.Task], r)
		case r.Job == mainJob && r.State.Terminal():
			ended = append(ended, u.resolve(r))
		}
	}
	return ended, children
}
