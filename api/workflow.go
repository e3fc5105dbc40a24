package api

import (
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
)

// WorkflowTask is a task of a workflow: a run of a batch job, or a command of its own with everything that a batch
// job can have.
type WorkflowTask struct {
	// Upstream tasks, by name. A task also depends on the tasks whose values it takes.
	Needs []string `json:"needs,omitempty" otherwise:"depends_on,dependencies,requires,upstream" mask:"none"`
	// how its upstream tasks must have ended; succeeded by default
	When When `json:"when,omitempty" otherwise:"trigger_rule"`
	// Makes this a teardown of the named tasks. If any of them has started, it runs once they and their downstream
	// tasks have exited, even after a failure, a timeout or a cancel.
	Undoes []string `json:"undoes,omitempty" otherwise:"teardown,setups,as_teardown,undo" mask:"none"`
	// Batch job of the same team and stage that the task runs. That job supplies all other fields, except `retries` and
	// `priority`.
	Run string `json:"run,omitempty" mask:"none"`
	// Values of parameters, by name. A task with its own command gets `day` as `$PARAM_DAY`.
	Parameters map[string]Input `json:"parameters,omitempty"`
	// Makes this a mapped task, which runs once for each item. Its command gets the item as `$PARAM_ITEM`.
	Each *Each `json:"each,omitempty" otherwise:"foreach,matrix,with_items,expand"`
	// how many items run at a time; by default all
	Limit int `json:"limit,omitempty" otherwise:"parallelism,concurrency"`
	// Pool of the team, which limits how many tasks use a shared resource at a time.
	Pool string `json:"pool,omitempty" mask:"none"`

	Spec
}

// When is how the upstream tasks of a task must have ended for it to run.
type When string

// How the upstream tasks must have ended.
const (
	// none has failed, and at least one has succeeded: others may have been skipped (the default)
	WhenSucceeded When = "succeeded"
	WhenEnded     When = "ended"  // all have ended, with any result
	WhenFailed    When = "failed" // one has failed; the task starts immediately
)

// AfterCleanup is what a rerun does with results that it needs, and that a later task may have deleted.
type AfterCleanup string

// What a rerun does with such results.
const (
	AfterCleanupKeep   AfterCleanup = "keep"   // it uses them, since they still exist
	AfterCleanupRepeat AfterCleanup = "repeat" // it runs their tasks again
)

// Check returns an error unless the choice is one of these, or empty.
func (c AfterCleanup) Check() error {
	if c == "" || c == AfterCleanupKeep || c == AfterCleanupRepeat {
		return nil
	}
	return fmt.Errorf("is %q: it must be keep or repeat", strict.Shorten(string(c)))
}

// Input is the value of a parameter: a literal, or a source that is resolved when the task starts.
type Input struct {
	// A literal value.
	Value string `json:"value,omitempty" alone:"true" mask:"value"`
	// Where the value comes from: `TASK.NAME` for a value that an upstream task wrote, `interval.start`,
	// `interval.end`, `interval.date`, `parameters.NAME` for a parameter of the workflow, or `item`.
	From string `json:"from,omitempty" mask:"none"`
}

// Each is a list of items.
type Each struct {
	// A literal list of items.
	Items []string `json:"items,omitempty" alone:"true" mask:"value"`
	// Where the items come from, as for a parameter. A value that is not a JSON list is one item.
	From string `json:"from,omitempty" mask:"none"`
}

// Interval selects the run of another job that a workflow waits for.
type Interval string

// Which run of another job a workflow waits for.
const (
	// all that were due in the workflow's own interval, or else the next one (the default)
	IntervalSame   Interval = "same"
	IntervalLatest Interval = "latest" // the newest
)

// Sources of values that are not tasks.
const (
	FromInterval   = "interval"   // start, end and date of the interval that a run covers
	FromParameters = "parameters" // parameters of the workflow
	FromItem       = "item"       // current item of Each
)

// Parameters that every task with a command of its own has, in a workflow with a schedule.
var intervalParameters = []string{"date", "end", "start"}

// SplitSource splits a value source, such as extract.rows, at its first dot.
func SplitSource(from string) (scope, name string) {
	scope, name, _ = strings.Cut(from, ".")
	return scope, name
}

// AllNeeds returns the dependencies that the task names, sorted: Needs, Undoes, and the tasks whose values it takes.
func (t *WorkflowTask) AllNeeds() []string {
	if t == nil {
		return nil
	}
	needs := slices.Concat(t.Needs, t.Undoes)
	for _, from := range t.sources() {
		if scope, _ := SplitSource(from); scope != FromInterval && scope != FromParameters && scope != FromItem {
			needs = append(needs, scope)
		}
	}
	slices.Sort(needs)
	return slices.Compact(needs)
}

// sources returns where the task's values come from.
func (t *WorkflowTask) sources() (all []string) {
	for _, name := range slices.Sorted(maps.Keys(t.Parameters)) {
		if from := t.Parameters[name].From; from != "" {
			all = append(all, from)
		}
	}
	if t.Each != nil && t.Each.From != "" {
		all = append(all, t.Each.From)
	}
	return all
}

// PartKey returns the key of the task job of a workflow task with a command of its own. A task job is an ordinary batch
// job.
func PartKey(workflow, task string) string { return workflow + "--" + task }

// JobOf returns the job that a task of the workflow runs.
func (s *Spec) JobOf(task string) string {
	if t := s.Tasks[task]; t != nil && t.Run != "" {
		return t.Run
	}
	return PartKey(s.Job, task)
}

// Part returns the spec of the task job of a workflow task with a command of its own, or nil for other tasks.
func (s *Spec) Part(task string) *Spec {
	t := s.Tasks[task]
	if t == nil || t.Run != "" {
		return nil
	}
	taskJob := t.Spec
	taskJob.Job, taskJob.Kind = PartKey(s.Job, task), KindBatch
	taskJob.Parameters = map[string]Parameter{}
	for name := range t.Parameters {
		taskJob.Parameters[name] = Parameter{}
	}
	if t.Each != nil {
		taskJob.Parameters[FromItem] = Parameter{}
	}
	if s.Schedule != nil {
		for _, name := range intervalParameters {
			if _, declared := taskJob.Parameters[name]; !declared {
				taskJob.Parameters[name] = Parameter{Default: new(string)}
			}
		}
	}
	if len(taskJob.Parameters) == 0 {
		taskJob.Parameters = nil
	}
	if taskJob.Owners == nil {
		taskJob.Owners = s.Owners
	}
	return &taskJob
}

// Programs yields the executable specs of a job: s itself, or for a workflow its task jobs. Each comes with the prefix
// of its fields in s, such as "tasks.load.".
func (s *Spec) Programs() iter.Seq2[string, *Spec] {
	return func(yield func(string, *Spec) bool) {
		if s.Kind != KindWorkflow {
			yield("", s)
			return
		}
		for _, name := range slices.Sorted(maps.Keys(s.Tasks)) {
			if taskJob := s.Part(name); taskJob != nil && !yield(strict.Join("tasks", name)+".", taskJob) {
				return
			}
		}
	}
}

// TaskNames returns the names of a workflow's tasks in topological order, and otherwise sorted. Tasks in a cycle are
// omitted.
func (s *Spec) TaskNames() []string { return topologicalOrder(s.TaskUpstreams()) }

func topologicalOrder(upstreams map[string][]string) []string {
	dependents, inDegree := map[string][]string{}, map[string]int{}
	var ready []string
	for _, name := range slices.Sorted(maps.Keys(upstreams)) {
		needs := upstreams[name]
		if inDegree[name] = len(needs); len(needs) == 0 {
			ready = append(ready, name)
		}
		for _, need := range needs {
			dependents[need] = append(dependents[need], name)
		}
	}
	var names []string
	for len(ready) > 0 {
		name := ready[0]
		names, ready = append(names, name), ready[1:]
		for _, next := range dependents[name] {
			if inDegree[next]--; inDegree[next] == 0 {
				ready = append(ready, next)
			}
		}
	}
	return names
}

// MarshalJSON leaves out the fields of a job that tasks do not have.
func (t WorkflowTask) MarshalJSON() ([]byte, error) {
	type fields WorkflowTask
	out := struct {
		fields
		Job       string     `json:"job,omitempty"`
		Kind      Kind       `json:"kind,omitempty"`
		Command   string     `json:"command,omitempty"`
		Resources *Resources `json:"resources,omitempty"`
	}{fields: fields(t), Job: t.Job, Kind: t.Kind, Command: t.Command}
	if t.Resources != (Resources{}) {
		out.Resources = &t.Resources
	}
	return json.Marshal(out)
}
