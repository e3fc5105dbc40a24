package api

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

const (
	// MaxItems is the maximum number of items of a task.
	MaxItems = 10_000
	// MaxValues is the maximum size of the values that a task writes for downstream tasks, in bytes of JSON.
	MaxValues = 64 << 10
	// MaxJoinedValues is the maximum total size of the values that all items of a task write.
	MaxJoinedValues = 16 << 20

	maxWorkflowTasks = 1000
	maxAfter         = 32
)

// workflowFields lists the fields that apply to a workflow as a whole.
var workflowFields = []string{
	"job", "kind", "after", "tasks", "dependents", "schedule", "parameters", "timeout", "owners", "labels",
	"after_cleanup",
}

var valueName = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_.-]{0,62}$`)

// checkWorkflow checks a workflow and its task jobs.
func (p *problems) checkWorkflow(parser *constraint.Parser, s Spec) {
	v := reflect.ValueOf(s)
	for i := range v.NumField() {
		name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
		p.forbid(!v.Field(i).IsZero() && !slices.Contains(workflowFields, name), name,
			"only the tasks of a workflow run: write this field in a task, or in defaults for all tasks")
	}
	for i, a := range s.After[:p.checkCount("after", len(s.After), maxAfter)] {
		p.checkUpstreamJob(s, strict.Index("after", i), a)
	}
	p.checkDependents(s)
	p.checkEnum("after_cleanup", string(s.AfterCleanup), string(AfterCleanupKeep), string(AfterCleanupRepeat))
	p.checkSchedule(s)
	p.checkParameters(s)
	p.checkDuration("timeout", s.Timeout, minDuration, 365*day)
	p.checkMetadata(s)
	if len(s.Tasks) == 0 {
		p.add("tasks", nil, "is missing: a workflow needs at least one task")
	}
	if p.checkCount("tasks", len(s.Tasks), maxWorkflowTasks) < len(s.Tasks) {
		return
	}
	if _, _, _, err := ParseJobKey(s.Job); err != nil {
		s.Job = strict.Shorten(s.Job) // already reported, and each task would copy it
	}
	for _, name := range slices.Sorted(maps.Keys(s.Tasks)) {
		p.checkTask(parser, &s, name)
		if p.isFull() {
			return
		}
	}
	if n := len(s.Teardowns()); n > maxTeardowns {
		p.add("tasks", n, "has %d teardowns, and at most %d are allowed: let one undo several tasks", n, maxTeardowns)
	}
	p.checkCycles(&s)
	p.checkSize(s)
}

// checkUpstreamJob checks a job that a workflow waits for.
func (p *problems) checkUpstreamJob(s Spec, at string, a Hook) {
	switch _, _, _, err := ParseJobKey(a.Job); {
	case a.Job == "":
		p.add(at+".job", nil, "is missing: name the job that the workflow waits for")
	case err != nil:
		p.add(at+".job", a.Job, "%v", err)
	case a.Job == s.Job:
		p.add(at+".job", a.Job, "is the workflow itself")
	}
	p.checkEnum(at+".interval", string(a.Interval), string(IntervalSame), string(IntervalLatest))
	if s.Schedule == nil && a.Interval != IntervalLatest {
		p.add(at+".interval", nil, "must be latest: a workflow without a schedule has no intervals")
	}
	a.Job, a.Interval = "", ""
	p.forbid(!reflect.ValueOf(a).IsZero(), at,
		"a workflow waits for jobs here, by job and interval; for a command at the end, add a task with when: ended")
}

func (p *problems) checkDependents(s Spec) {
	for i, pattern := range s.Dependents[:p.checkCount("dependents", len(s.Dependents), 100)] {
		if err := CheckJobPattern(pattern); err != nil {
			p.add(strict.Index("dependents", i), pattern, "%v", err)
		}
	}
}

// MayDepend reports whether another job may wait for this one, or list its endpoints.
func (s *Spec) MayDepend(job string) bool {
	return JobKey(job).Team() == JobKey(s.Job).Team() || s.NamesDependent(job)
}

// NamesDependent reports whether the field dependents has a job.
func (s *Spec) NamesDependent(job string) bool {
	return slices.ContainsFunc(s.Dependents, func(pattern string) bool { return MatchesJob(pattern, job) })
}

// checkTask checks one workflow task and its task job.
func (p *problems) checkTask(parser *constraint.Parser, s *Spec, name string) {
	at, t := strict.Join("tasks", name), s.Tasks[name]
	switch {
	case t == nil:
		p.add(at, nil, "is empty: a task needs a command, an image, or a job to run")
		return
	case !processName().MatchString(name):
		p.add(at, name, "%q is not a task name: it must be a lower-case letter, then up to 31 lower-case letters, "+
			"digits and inner hyphens", strict.Shorten(name))
		return
	case name == FromInterval || name == FromParameters || name == FromItem:
		p.add(at, name, "%s is reserved as a source of values: choose another name", name)
	}
	if t.Job != "" || t.Kind != "" {
		p.add(at, nil, "is not a job: it has neither job nor kind; run: names the batch job that it runs")
	}
	for i, need := range t.Needs[:p.checkCount(at+".needs", len(t.Needs), maxWorkflowTasks)] {
		p.checkTaskRef(s, strict.Index(at+".needs", i), need)
	}
	p.checkEnum(at+".when", string(t.When), string(WhenSucceeded), string(WhenEnded), string(WhenFailed))
	if t.When != "" && len(t.AllNeeds()) == 0 {
		p.add(at+".when", string(t.When),
			"is a condition on the tasks in needs, but this task needs none: add needs, or remove when")
	}
	p.checkInputs(s, at, t)
	p.checkTeardown(s, at, t)
	if t.Pool != "" && !isJobPart(t.Pool) {
		p.add(at+".pool", t.Pool, "%q is not a pool: it must be 1 to 63 lower-case letters, digits and inner hyphens",
			strict.Shorten(t.Pool))
	}
	switch {
	case t.Run != "":
		p.checkRunTask(s, at, t)
		return
	case t.Command == "" && t.Entrypoint == nil && t.Image == "":
		p.add(at, nil, "does nothing: give it a command, an image, or the field run with the name of a batch job")
		return
	}
	_, _, jobName, err := ParseJobKey(s.Job)
	if err == nil && len(PartKey(jobName, name)) > 63 {
		p.add(at, name, "its job would be %s: the names of a workflow and its task may have 61 characters together",
			PartKey(jobName, name))
		return
	}
	for _, f := range s.Part(name).validate(parser) {
		if !p.isFull() && f.Location != "job" && f.Location != "kind" && !strings.HasPrefix(f.Location, "parameters") {
			f.Location = strings.TrimSuffix(at+"."+f.Location, ".")
			*p = append(*p, f)
		}
	}
}

// checkTaskRef requires name to be a task of the workflow.
func (p *problems) checkTaskRef(s *Spec, at, name string) {
	if _, ok := s.Tasks[name]; !ok {
		p.add(at, name, "there is no task %q%s", strict.Shorten(name), suggestKey(p, name, s.Tasks))
	}
}

// checkRunTask checks a task that runs a batch job.
func (p *problems) checkRunTask(s *Spec, at string, t *WorkflowTask) {
	team, stage, _, err := ParseJobKey(t.Run)
	workflowTeam := JobKey(s.Job)
	switch {
	case err != nil:
		p.add(at+".run", t.Run, "%v", err)
	case team != workflowTeam.Team():
		p.add(at+".run", t.Run,
			"%s belongs to another team: a workflow runs only jobs of its own team; "+
				"to wait for this job instead, list it in the workflow's own field after", t.Run)
	case stage != workflowTeam.Stage(): // whoever may deploy the workflow must be allowed to run the job
		p.add(at+".run", t.Run,
			"%s is in another stage: a workflow runs only jobs of its own stage; "+
				"to wait for this job instead, list it in the workflow's own field after", t.Run)
	}
	other := t.Spec
	other.Retries, other.Priority = 0, 0
	p.checkRange(at+".retries", t.Retries, 0, 1000)
	p.checkRange(at+".priority", t.Priority, -1000, 1000)
	v := reflect.ValueOf(other)
	for i := range v.NumField() {
		name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
		p.forbid(!v.Field(i).IsZero(), at+"."+name, "the task runs "+strict.Shorten(t.Run)+", whose own spec sets this")
	}
}

// checkInputs checks the parameters and items of a workflow task.
func (p *problems) checkInputs(s *Spec, at string, t *WorkflowTask) {
	names := slices.Sorted(maps.Keys(t.Parameters))[:p.checkCount(at+".parameters", len(t.Parameters), maxParameters)]
	paths := make([]string, len(names))
	for i, name := range names {
		in := t.Parameters[name]
		paths[i] = strict.Join(at+".parameters", name)
		if !parameterName().MatchString(name) {
			p.add(paths[i], name, "%q is not a parameter name: it must be a lower-case letter, "+
				"then up to 62 lower-case letters, digits, - and _", strict.Shorten(name))
		}
		p.checkText(paths[i], in.Value, maxParameterBytes)
		if in.From != "" {
			p.forbid(in.Value != "", paths[i]+".value", "the value comes from "+strict.Shorten(in.From))
			p.checkSource(s, paths[i]+".from", t, in.From)
		}
	}
	p.checkEnvCollisions(paths, names, "PARAM_")
	if t.Each == nil {
		p.forbid(t.Limit != 0, at+".limit", "only a task with each has several runs")
		return
	}
	p.checkOptionalRange(at+".limit", t.Limit, 1, MaxItems)
	for i, item := range t.Each.Items[:p.checkCount(at+".each.items", len(t.Each.Items), MaxItems)] {
		p.checkText(strict.Index(at+".each.items", i), item, maxParameterBytes)
	}
	switch {
	case t.Each.From == "" && len(t.Each.Items) == 0:
		p.add(at+".each", nil, "is empty: list the items, or say where they come from, as in {from: extract.files}")
	case t.Each.From != "":
		p.forbid(len(t.Each.Items) > 0, at+".each.items", "they come from "+strict.Shorten(t.Each.From))
		p.checkSource(s, at+".each.from", nil, t.Each.From)
	}
}

// checkSource checks a value source. t is nil if the source provides the items themselves.
func (p *problems) checkSource(s *Spec, at string, t *WorkflowTask, from string) {
	scope, name := SplitSource(from)
	switch scope {
	case FromItem:
		if t == nil || t.Each == nil || name != "" {
			p.add(at, from, "only the parameters of a task with each come from its item, written as item")
		}
	case FromInterval:
		p.checkEnum(at, name, intervalParameters...)
		if name == "" || s.Schedule == nil {
			p.add(at, from, "a workflow with a schedule has interval.start, interval.end and interval.date")
		}
	case FromParameters:
		if _, ok := s.Parameters[name]; !ok {
			p.add(at, from, "the workflow has no parameter %q%s",
				strict.Shorten(name), suggestKey(p, name, s.Parameters))
		}
	default:
		p.checkTaskRef(s, at, scope)
		if !valueName().MatchString(name) {
			p.add(at, from, "%q is not a value of a task: write it as TASK.VALUE, such as extract.files",
				strict.Shorten(from))
		}
	}
}

// checkCycles reports the first dependency cycle, whose tasks could never start. It is a depth-first search that visits
// each task and each dependency once.
func (p *problems) checkCycles(s *Spec) {
	const acyclic = -1
	upstreams := s.TaskUpstreams()
	var stack []string
	depth := map[string]int{} // position in stack, or acyclic
	var findCycle func(name string) []string
	findCycle = func(name string) []string {
		switch i, seen := depth[name]; {
		case seen && i != acyclic:
			return append(stack[i:], name)
		case seen || s.Tasks[name] == nil:
			return nil
		}
		depth[name], stack = len(stack), append(stack, name)
		for _, need := range upstreams[name] {
			if cycle := findCycle(need); cycle != nil {
				return cycle
			}
		}
		depth[name], stack = acyclic, stack[:len(stack)-1]
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(s.Tasks)) {
		if cycle := findCycle(name); cycle != nil {
			at := strict.Join("tasks", cycle[0]) + ".needs"
			p.add(at, nil, "the tasks need each other: %s%s", strings.Join(cycle, " needs "), s.cycleHint(cycle))
			return
		}
	}
}

// cycleHint explains the first dependency in a cycle that the job file does not name. It returns "" if there is none.
func (s *Spec) cycleHint(cycle []string) string {
	for i, user := range cycle[1:] {
		if teardown := cycle[i]; !slices.Contains(s.Tasks[teardown].AllNeeds(), user) {
			return fmt.Sprintf(". The teardown %s waits for %s, which is downstream of a task that it undoes: "+
				"add %[1]s to the needs of %[2]s", teardown, user)
		}
	}
	return ""
}
