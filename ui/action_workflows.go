package ui

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

func (s *Server) addWorkflowActions() {
	s.addActions(jobRoute, rerunAction(), backfillAction())
	s.addActions(workflowTaskRoute, markSucceededAction())
}

// Options of the rerun form besides the names of tasks.
const (
	rerunUnsuccessful = "what has not succeeded"
	rerunAll          = "all tasks"
)

// maxReruns is the maximum number of runs that one form reruns.
const maxReruns = 100

// rerunRequest builds the request to rerun the runs in the query, with the options in the form.
func (v *visit) rerunRequest(form url.Values) (api.Rerun, error) {
	r := api.Rerun{Runs: v.r.URL.Query()["run"], IgnoreAfter: form.Get("ignore_after") != "",
		AfterCleanup: afterCleanupOf(form)}
	switch from := form.Get("from"); from {
	case rerunAll:
		j, err := v.Job(v.ctx(), v.job())
		if err != nil {
			return r, err
		}
		for name, t := range j.Spec.Tasks {
			if len(t.AllNeeds()) == 0 { // all others are downstream of these
				r.From = append(r.From, name)
			}
		}
	case rerunUnsuccessful:
		if failed := v.unsuccessfulRuns(r.Runs); len(failed) > 0 {
			r.Runs = failed
		}
	default:
		r.From = []string{from}
	}
	return r, nil
}

// unsuccessfulRuns returns the given runs of the page's workflow without those that succeeded.
func (v *visit) unsuccessfulRuns(runs []string) []string {
	return slices.DeleteFunc(slices.Clone(runs), func(id string) bool {
		r := v.findRun(v.job(), id)
		return r != nil && r.State == "succeeded"
	})
}

// rerunAction returns the action that repeats runs of a workflow, which are in the query. The form shows what would
// run.
func rerunAction() *action {
	return &action{name: "again", operation: "rerun", label: "Run again",
		explain: "Starts new runs for the same intervals, with the newest definition. " +
			"Succeeded tasks and items are kept, unless you choose their task, an upstream task runs again, " +
			"their parameters have changed, or a teardown has undone a task that is needed.",
		fields: func(v *visit) ([]field, error) {
			runs := v.r.URL.Query()["run"]
			if n := len(runs); n == 0 || n > maxReruns {
				return nil, &api.Problem{
					Status: http.StatusBadRequest,
					Title:  "Choose some runs",
					Detail: fmt.Sprintf("%s: choose 1 to %d in the grid.",
						english.Plural(n, "run is chosen", "runs are chosen"), maxReruns),
				}
			}
			j, err := v.Job(v.ctx(), v.job())
			if err != nil {
				return nil, err
			}
			from := cmp.Or(v.query("from"), rerunUnsuccessful)
			if from == rerunUnsuccessful && len(v.unsuccessfulRuns(runs)) == 0 {
				from = rerunAll
			}
			options := append([]string{rerunUnsuccessful, rerunAll}, j.Spec.TaskNames()...)
			return append([]field{{Name: "from", Label: "From", Type: "select", Value: from, Options: options}},
				append(afterCleanupFields(j.Spec), ignoreAfterFields(j.Spec)...)...), nil
		},
		basis: jobBasis(), previewLabel: "Show what would run",
		preview: func(v *visit, form url.Values) ([]string, error) {
			r, err := v.rerunRequest(form)
			if err != nil {
				return nil, err
			}
			r.Plan = true
			plan, err := v.Rerun(v.ctx(), v.job(), r, client.WriteOptions{})
			if err != nil {
				return nil, err
			}
			lines := append(describeRerunTargets(r.Runs, plan.Items), describeRerunPlans(plan.Items)...)
			if n := len(v.r.URL.Query()["run"]) - len(r.Runs); n > 0 {
				lines = append(lines, "Left out: "+english.Plural(n, "run that has", "runs that have")+
					" succeeded. Choose a task, or all tasks, to repeat those too.")
			}
			return lines, nil
		},
		do: func(v *visit, in submission) (result, error) {
			r, err := v.rerunRequest(in.Values)
			if err != nil {
				return result{}, err
			}
			reruns, err := v.Rerun(v.ctx(), v.job(), r, in.options())
			if err != nil {
				return result{}, err
			}
			if len(reruns.Items) == 1 {
				next := pathOf("ui/jobs", v.job(), "runs", reruns.Items[0].New)
				return result{text: "Started the run.", next: next}, nil
			}
			return result{text: "Started " + english.Count(len(reruns.Items), "run") + "."}, nil
		}}
}

// describeRerunTargets lists the dates of a rerun, and the requested runs that already have one.
func describeRerunTargets(requested []string, plans []api.Rerunning) (lines []string) {
	var dates []string
	for i, plan := range plans {
		if plan.Interval != nil {
			dates = append(dates, plan.Interval.Label())
		}
		if plan.Run != requested[i] {
			lines = append(lines, fmt.Sprintf("%s was already rerun, so this continues %s.", requested[i], plan.Run))
		}
	}
	if len(dates) > 0 {
		lines = append(lines, "For "+english.List(dates, 12)+".")
	}
	return lines
}

// describeRerunPlans describes the tasks that would be rerun. Runs with the same plan share a line.
func describeRerunPlans(all []api.Rerunning) (lines []string) {
	count := map[string]int{}
	for _, r := range all {
		text := ": " + cmp.Or(english.List(r.Tasks, 12), "nothing") + "."
		if len(r.Keeps) > 0 {
			text += " Keeps the results of " + english.List(r.Keeps, 12) + "."
		}
		for _, task := range slices.Sorted(maps.Keys(r.KeptItems)) {
			text += fmt.Sprintf(" Keeps %s of %s.", english.Plural(r.KeptItems[task], "item", "items"), task)
		}
		if len(r.Skips) > 0 {
			text += " Skips " + english.List(r.Skips, 12) + "."
		}
		for _, warning := range r.Warnings {
			text += " Warning: " + warning + "."
		}
		if count[text]++; count[text] == 1 {
			lines = append(lines, text)
		}
	}
	for i, text := range lines {
		prefix := "Runs again"
		if len(all) > 1 {
			prefix += " in " + english.Plural(count[text], "run", "runs")
		}
		lines[i] = prefix + text
	}
	return lines
}

// ignoreAfterFields returns the option not to wait for upstream jobs, if the workflow has any.
func ignoreAfterFields(workflow *api.Spec) []field {
	if workflow == nil || len(workflow.After) == 0 {
		return nil
	}
	return []field{{Name: "ignore_after", Label: "Do not wait for upstream jobs", Type: "checkbox"}}
}

const afterCleanupField = "after_cleanup"

// The options of afterCleanupField.
const (
	afterCleanupUnset  = "as the workflow's file says, or else ask"
	afterCleanupRepeat = "repeat their tasks"
	afterCleanupKeep   = "keep them"
)

// afterCleanupFields returns the choice for results that a cleanup may have deleted. Any workflow may need it, since
// the cleanup may be that of an earlier definition.
func afterCleanupFields(workflow *api.Spec) []field {
	if workflow == nil || workflow.Kind != api.KindWorkflow {
		return nil
	}
	return []field{{Name: afterCleanupField, Label: "Results after a cleanup", Type: "select", Value: afterCleanupUnset,
		Options: []string{afterCleanupUnset, afterCleanupRepeat, afterCleanupKeep},
		Help:    "A teardown, or a task with when: ended, may have deleted results that later tasks need."}}
}

func afterCleanupOf(form url.Values) api.AfterCleanup {
	switch form.Get(afterCleanupField) {
	case afterCleanupRepeat:
		return api.AfterCleanupRepeat
	case afterCleanupKeep:
		return api.AfterCleanupKeep
	}
	return ""
}

// markSucceededAction returns the action that marks a task as succeeded.
func markSucceededAction() *action {
	return &action{name: "succeed", operation: "succeed-task", label: "Mark as succeeded",
		explain: "Downstream tasks start as if this one had succeeded. Other failed tasks are not retried. " +
			"A finished run continues in a rerun; if it already has one, the mark applies to the latest.",
		basis: workflowTaskBasis, previewLabel: "Check the mark",
		preview: func(v *visit, form url.Values) ([]string, error) {
			w, err := v.markSucceeded(form, true, client.WriteOptions{})
			if err != nil {
				return nil, err
			}
			lines := []string{"The task can be marked."}
			for _, warning := range w.Warnings {
				lines = append(lines, "Warning: "+warning+".")
			}
			return lines, nil
		},
		fields: func(v *visit) ([]field, error) {
			j, err := v.Job(v.ctx(), v.job())
			if err != nil {
				return nil, err
			}
			return append([]field{
				{
					Name:  "values",
					Label: "Values for later tasks",
					Type:  "textarea",
					Help: "What the task would have written, as NAME=VALUE, one on each line. For a mapped task, " +
						"each value is a JSON list with one entry per item. Leave it empty if no task takes a value " +
						"from this one.",
				},
			}, afterCleanupFields(j.Spec)...), nil
		},
		do: func(v *visit, in submission) (result, error) {
			w, err := v.markSucceeded(in.Values, false, in.options())
			if err != nil {
				return result{}, err
			}
			run := v.arg("run")
			if len(w.Runs) > 0 {
				run = w.Runs[0]
			}
			text := "Marked " + v.arg("task") + " as succeeded."
			if !w.Changed {
				text = "Nothing changed: " + v.arg("task") + " had already succeeded in this run."
			}
			return result{text: text, next: pathOf("ui/jobs", v.job(), "runs", run)}, nil
		}}
}

func (v *visit) markSucceeded(form url.Values, plan bool, o client.WriteOptions) (*api.Written, error) {
	values, err := api.ParseValues(form.Get("values"))
	if err != nil {
		return nil, fieldError{"values", err.Error()}
	}
	mark := api.TaskValues{Values: values, AfterCleanup: afterCleanupOf(form), Plan: plan}
	return v.SucceedTask(v.ctx(), v.job(), v.arg("run"), v.arg("task"), mark, o)
}

func workflowTaskBasis(v *visit, _ url.Values) (subject, error) {
	r, err := v.WorkflowRun(v.ctx(), v.job(), v.arg("run"))
	if err != nil {
		return subject{}, err
	}
	i := slices.IndexFunc(r.Tasks, func(t api.TaskProgress) bool { return t.Name == v.arg("task") })
	if i < 0 {
		return subject{}, notFound("This run has no task " + v.arg("task") + ".")
	}
	t := r.Tasks[i]
	state := fact{"State of the task", strings.ReplaceAll(t.State, "_", " ")}
	return subject{Name: "task " + t.Name + " of " + r.Job, Facts: append(runFacts(&r.Run), state)}, nil
}
