package sim

import (
	"encoding/json"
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

// workflowJob is a workflow of the simulation. Its schedule never changes, so that the checks know the intervals.
type workflowJob struct {
	name, schedule string
	after          []api.Hook
}

const feed = "data/prod/cron-feed"

var workflowJobs = []workflowJob{
	{name: "team/devel/flow-0"},
	{name: "team/devel/flow-1", schedule: "*/5 * * * *", after: []api.Hook{{Job: feed}}},
	{
		name:     "team/devel/flow-2",
		schedule: "*/10 * * * *",
		after:    []api.Hook{{Job: "data/prod/flow-3"}, {Job: feed, Interval: api.IntervalLatest}},
	},
	{name: "data/prod/flow-3", schedule: "*/4 * * * *"},
}

// isWorkflow reports whether a job is a workflow, as opposed to a task job.
func isWorkflow(job string) bool {
	return strings.Contains(job, "/flow-") && !strings.Contains(job, "--")
}

// actOnWorkflows sends a random workflow request.
func (u *users) actOnWorkflows() {
	rng := u.w.rng
	j := workflowJobs[rng.IntN(len(workflowJobs))]
	switch rng.IntN(20) {
	case 0, 1, 2, 3, 4:
		u.submit(u.put(u.workflow(j)))
	case 5, 6:
		u.submit(u.put(u.feed()))
	case 7:
		u.submit(core.SetPool{Name: poolNames[rng.IntN(2)], Slots: uint32(1 + rng.IntN(3))})
	case 8, 9:
		op := core.StartRuns{Job: j.name, Runs: make([]core.NewRun, 1+rng.IntN(2))}
		u.submit(op)
	case 10, 11:
		at := u.w.now.Unix()
		u.submit(core.Backfill{
			Job:              j.name,
			From:             at - int64(rng.IntN(5400)),
			To:               at,
			MaxParallel:      1 + rng.IntN(3),
			IncludeSucceeded: u.w.chance(3),
		})
	case 12, 13:
		u.rerun(j.name)
	case 14, 15, 16:
		u.steerRun(j.name)
	case 17:
		u.submit(core.PauseJob{
			Job: j.name, Reason: "sim", Until: u.w.now.Add(u.w.randDuration(10 * time.Minute)).UnixMilli(),
		})
	case 18:
		u.submit(core.ResumeJob{Job: j.name})
	default:
		switch {
		case !u.w.chance(3):
			u.submit(u.put(u.workflow(j)))
		case u.w.chance(3):
			u.submit(core.RemovePool{Name: poolNames[rng.IntN(2)]})
		default:
			u.submit(core.RemoveJob{Job: []string{j.name, feed}[rng.IntN(2)]})
		}
	}
}

var poolNames = []string{"team/db", "data/db"}

// feed returns the cron that workflows of another team wait for.
func (u *users) feed() *api.Spec {
	spec := u.cron(feed)
	spec.Schedule.Cron, spec.Dependents = "*/2 * * * *", []string{"team/*/*"}
	spec.Schedule.Overlap, spec.Schedule.Missed = api.OverlapQueue, api.MissedAll
	return withBehaviour(spec, behaviour{For: 1 + u.w.rng.IntN(20_000), Exit: min(1, u.w.rng.IntN(5)) ^ 1})
}

// workflow returns a workflow of any shape.
func (u *users) workflow(j workflowJob) *api.Spec {
	rng := u.w.rng
	spec := &api.Spec{
		Job:        j.name,
		Kind:       api.KindWorkflow,
		After:      j.after,
		Dependents: []string{"team/*/*"},
		Tasks:      map[string]*api.WorkflowTask{},
	}
	if j.schedule != "" {
		spec.Schedule = &api.Schedule{Cron: j.schedule, Zone: "Europe/Berlin",
			Overlap: []api.Overlap{"", "", api.OverlapAllow, api.OverlapReplace, api.OverlapForbid}[rng.IntN(5)],
			Missed:  []api.Missed{"", api.MissedSkip, api.MissedOnce, api.MissedAll}[rng.IntN(4)],
			MaxRuns: 2 + rng.IntN(4)}
	}
	if rng.IntN(3) == 0 {
		spec.Timeout = api.Duration(u.w.randDuration(10*time.Minute) + time.Minute)
	}
	for i := range 1 + rng.IntN(6) {
		spec.Tasks[taskName(i)] = u.workflowTask(spec, i)
	}
	if len(spec.Tasks)%3 == 0 {
		spec.Tasks[teardownName] = newTeardown(spec.TaskNames())
	}
	return spec
}

func taskName(i int) string { return fmt.Sprint("t", i) }

func (u *users) workflowTask(spec *api.Spec, i int) *api.WorkflowTask {
	rng := u.w.rng
	t := &api.WorkflowTask{}
	for k := range i {
		if rng.IntN(2) == 0 {
			t.Needs = append(t.Needs, taskName(k))
		}
	}
	if len(t.Needs) > 0 {
		t.When = []api.When{"", "", "", api.WhenEnded, api.WhenFailed}[rng.IntN(5)]
	}
	if rng.IntN(6) == 0 {
		t.Pool = "db"
	}
	if rng.IntN(6) == 0 && strings.HasPrefix(spec.Job, "team/") {
		t.Run = fmt.Sprintf("team/devel/batch-%d", rng.IntN(batches))
		return t
	}
	switch rng.IntN(5) {
	case 0:
		t.Each = &api.Each{Items: []string{"a", "b", "c", "d"}[:1+rng.IntN(4)]}
	case 1, 2:
		if n := len(t.Needs); n > 0 && spec.Tasks[t.Needs[n-1]].Run == "" {
			t.Each = &api.Each{From: t.Needs[n-1] + ".files"}
		}
	}
	if t.Each != nil {
		t.Limit = rng.IntN(3)
	}
	if n := len(t.Needs); n > 0 && rng.IntN(3) == 0 && spec.Tasks[t.Needs[0]].Run == "" {
		t.Parameters = map[string]api.Input{"by": {From: t.Needs[0] + ".by"}}
	}
	b := behaviour{For: 1 + rng.IntN(60_000), Exit: max(0, rng.IntN(6)-4), Writes: []string{}}
	b.Writes = append(b.Writes, []string{"x", "y", "z"}[:rng.IntN(4)]...)
	if rng.IntN(5) == 0 {
		b.Skip = taskName(i + 1 + rng.IntN(2))
	}
	t.Resources, t.Retries = api.Resources{CPUs: 0.1, Memory: 32 * api.MiB}, rng.IntN(3)
	withBehaviour(&t.Spec, b)
	return t
}

// writeValues sets a task's output values for downstream tasks: its ID, a list of files, and a task to skip.
func (x *executorProcess) writeValues(b behaviour) {
	if x.def.Run == "" || !strings.Contains(x.def.Job, "--") {
		return
	}
	files, err := json.Marshal(append([]string{}, b.Writes...))
	if err != nil {
		panic(err)
	}
	x.values = string(flow.Values{"by": x.task.TaskID.Value, "files": string(files), "skip": b.Skip}.Text())
}

// anyRun returns a random ended or unfinished run of a job, or nil if there is none.
func (u *users) anyRun(job string, ended bool) *record.Run {
	var all []*record.Run
	for _, key := range slices.Sorted(maps.Keys(u.w.journal.decoded)) {
		if r, ok := u.w.journal.decoded[key].(*record.Run); ok && r.Job == job && r.State.Terminal() == ended {
			all = append(all, r)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all[u.w.rng.IntN(len(all))]
}

// rerun reruns a workflow run from one of its tasks, or from the tasks that have not succeeded.
func (u *users) rerun(job string) {
	r := u.anyRun(job, true)
	if r == nil || r.StartedAt == 0 {
		return
	}
	d := u.w.journal.deploy(job, r.Deploy)
	if d == nil {
		return
	}
	spec, children, zone := u.w.checks.specOf(d), map[string][]*record.Run{}, time.UTC
	if spec.schedule != nil {
		zone = spec.schedule.Location()
	}
	for name, list := range u.w.checks.workflows.children[runName{job, r.Id}] {
		children[name] = slices.Clone(list)
	}
	var from []string
	if names := spec.TaskNames(); u.w.chance(2) {
		from = []string{names[u.w.rng.IntN(len(names))]}
	}
	graph := flow.NewGraph(spec.Spec)
	run, _, err := rerun.Workflow{Earlier: r, Tasks: graph.Progress(zone, r, children), Graph: graph, From: from,
		AfterCleanup: api.AfterCleanupKeep}.Plan()
	if err != nil {
		return // nothing would run
	}
	if u.w.chance(2) {
		run.Deploy = r.Deploy
	}
	u.w.cover("workflow repeated from a task")
	u.submit(core.StartRuns{Job: job, Runs: []core.NewRun{run}})
}

// steerRun marks a task of an unfinished run as succeeded, or cancels the run or one of its tasks.
func (u *users) steerRun(job string) {
	r := u.anyRun(job, false)
	if r == nil {
		return
	}
	children := u.w.checks.workflows.children[runName{job, r.Id}]
	switch id, task := r.Id, taskName(u.w.rng.IntN(5)); u.w.rng.IntN(5) {
	case 0:
		u.submit(core.CancelRun{Job: job, Run: r.Id})
	case 1:
		if list := children[task]; len(list) > 0 {
			u.submit(core.CancelRun{Job: list[0].Job, Run: list[0].Id})
		}
	case 2:
		u.submit(core.CancelRuns{Job: job, Group: r.Group, Reason: "sim"})
	default:
		newest := ""
		// Prefer an active child run: most runs are waiting, and most random task names do not exist.
		for _, child := range u.w.journal.runs() {
			if child.Parent != nil && !child.State.Terminal() && child.Id > newest {
				newest, job, id, task = child.Id, child.Parent.Job, child.Parent.Run, child.Parent.Task
			}
		}
		u.submit(core.MarkTask{
			Job: job, Run: id, Task: task, Values: map[string]string{"by": "user", "files": `["u"]`},
		})
	}
}
