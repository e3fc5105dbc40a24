package core

import (
	"fmt"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// moveRuns moves the runs of a job that wait to start, or for their next attempt, to the newest spec. A
// fix is often deployed because of them.
func (rn *runs) moveRuns(j *job) {
	if j.runs.byDeploy[j.rec.Deploy] == j.runs.n && len(j.rec.Cancellations) == 0 {
		return
	}
	if j.runs.n > maxInlineChanges || rn.overBudget() || j.runs.sweeping || len(j.rec.Cancellations) > 0 {
		rn.beginSweep(j)
		return
	}
	for r := j.runs.first; r != nil; r = r.next {
		rn.moveRun(r)
	}
}

// moveRun moves a run to the newest spec, unless it is cancelled or its task was launched.
func (rn *runs) moveRun(r *run) {
	if r.awaitsLaunch() {
		rn.useNewest(r)
	}
}

func (r *run) awaitsLaunch() bool {
	return !r.rec.IsStopping() && (r.task == nil || !r.task.launched())
}

func (r *run) followsDeploys() bool { return !r.rec.Pinned && r.workflow == nil }

// useNewest moves a run, with its pending task, to the newest spec. A run stays on its
// deploy if it was started for that one, or if its parameters, resources or planned tasks do not fit the
// new spec, which is then reported.
func (rn *runs) useNewest(r *run) {
	from, to := r.job.deploy(r.rec.Deploy), r.job.target()
	if from == to || !r.followsDeploys() {
		return
	}
	values, misfit := rn.fit(r, from.class, to.class)
	if misfit != nil {
		rn.keepDeploy(r, to, misfit)
		return
	}
	rec, old, spec := rn.editRun(r), from.class.spec, to.class.spec
	rn.tenants.removeRun(r, workflowOf(rn.jobByKey, r))
	r.job.runs.count(r, -1)
	rec.Deploy = to.rec.Number
	rn.setParameters(r, values)
	r.job.runs.count(r, 1)
	rn.tenants.addRun(r, workflowOf(rn.jobByKey, r))
	if rec.State == runWaiting {
		r.job.runs.enqueue(r, &r.job.runs.candidates) // it may wait for other jobs now
	}
	if !rec.OwnPriority && rec.Priority == int32(old.Priority) {
		rec.Priority = int32(spec.Priority)
	}
	if !rec.OwnRetries && rec.Retries == uint32(old.Retries) {
		rec.Retries = max(uint32(spec.Retries), rec.Failures) // keep the attempt that was already granted
	}
	if rec.Stayed {
		rec.Stayed, rec.Reason = false, ""
	}
	if r.task != nil {
		rn.moveTask(r.task, to.class, rec.Priority)
	}
	when := "before it started"
	if rec.StartedAt != 0 {
		when = "for its next attempt"
	}
	rn.emit(&record.Event{Type: "run.moved", Job: rec.Job, Run: rec.Id, Deploy: rec.Deploy,
		State: record.StateName(rec.State), Resources: rec.Resources,
		Task: rec.Task, Attempt: rec.Attempts, Reason: fmt.Sprintf("from deploy %d, %s", from.rec.Number, when)})
}

// misfit is why a run cannot use a spec.
type misfit struct {
	input   string // "parameters", "resources" or "planned tasks"
	problem api.ProblemField
}

func (m *misfit) describe(spec string) string {
	return fmt.Sprintf("its %s do not fit %s: %s %s", m.input, spec, m.problem.Location, m.problem.Message)
}

// fit returns the parameters that a run would have with another spec, or why it cannot use that.
func (rn *runs) fit(r *run, from, to *class) (binding, *misfit) {
	values, problems := to.bind(&rn.ledger, r.explicitParameters(from))
	if err := to.checkInput(values.size(), r.rec.Env, r.rec.Resolved); err != nil {
		problems = append(problems, api.ProblemField{Location: "with its defaults,", Message: err.Error()})
	}
	if len(problems) > 0 {
		return values, &misfit{"parameters", problems[0]}
	}
	if problems := to.spec.CheckRunResources(r.rec.Resources.API()); len(problems) > 0 {
		return values, &misfit{"resources", problems[0]}
	}
	if field := r.lostIntervalInput(&rn.ledger, from, to); field != "" {
		return values, &misfit{"parameters",
			api.ProblemField{Location: field, Message: "comes from the run's interval, which needs a schedule"}}
	}
	return values, rn.fitPlan(r, from, to, values)
}

// fitPlan returns why the plan of a workflow's rerun does not hold for another spec, or nil. values are its parameters
// with that spec.
func (rn *runs) fitPlan(r *run, from, to *class, values binding) *misfit {
	if len(r.rec.Resolved) == 0 {
		return nil
	}
	planned := flow.Definition{Graph: from.tasksGraph(), Parameters: r.binding().all()}
	newest := flow.Definition{Graph: to.tasksGraph(), Parameters: values.all()}
	rn.charge(len(r.rec.Resolved) + newest.Edges/visitsPerUnit + KeptValuesSize(r.rec.Resolved)/parsedPerUnit)
	if task, problem := flow.PlanConflict(r.rec, planned, newest); task != "" {
		return &misfit{"planned tasks", api.ProblemField{Location: task, Message: problem}}
	}
	return nil
}

// keepDeploy reports, once, that a run cannot use the newest spec.
func (rn *runs) keepDeploy(r *run, newest *deploy, m *misfit) {
	reason := fmt.Sprintf("stays on deploy %d: %s", r.rec.Deploy, m.describe(fmt.Sprint("deploy ", newest.rec.Number)))
	if reason = clip(reason, maxRunReason); r.rec.Reason == reason {
		return
	}
	rec := rn.editRun(r)
	rec.Stayed, rec.Reason = true, reason
	rn.emitRunEvent(r, "run.stayed")
}

// explicitParameters returns the parameters that a run was started with, without the defaults of its spec.
func (r *run) explicitParameters(cl *class) map[string]string {
	given := map[string]string{}
	if r.shared != nil {
		all := r.binding().all()
		for _, name := range r.rec.Given {
			given[name] = all[name]
		}
		return given
	}
	for name, value := range r.rec.Parameters {
		if slices.Contains(r.rec.Given, name) || cl.spec.Parameters[name].Default == nil {
			given[name] = value
		}
	}
	return given
}

// moveTask moves a pending task to another deploy. It keeps the age of its lane.
func (rn *runs) moveTask(t *task, cl *class, priority int32) {
	age := rn.placer.Age(t)
	rn.placer.Dequeue(t)
	t.Class().ReleaseSize()
	t.class.tasks--
	cl.tasks++
	t.class = cl
	rec := rn.editTask(t)
	rec.Deploy, rec.Priority = cl.deploy.rec.Number, rn.priority(t.job, priority)
	cl.setResources(rec, t.run)
	rn.limitEstimate(cl, rec, t.run)
	t.acquireSize()
	rn.offers.enqueue(t)
	rn.placer.KeepAge(t, age)
}

func namesOf(parameters map[string]string) []string {
	if len(parameters) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(parameters))
}
