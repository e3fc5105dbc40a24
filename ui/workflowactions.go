package ui

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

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
		preview: func(v *visit, form url.Values) ([]string, error) {
			r, err := v.rerunRequest(form)
			if err != nil {
				return nil, err
			}
			r.Plan = true
			plan, err := v.Rerun(v.ctx(), v.job(), r, writeOptions())
			if err != nil {
				return nil, err
			}
			return append(describeRerunTargets(r.Runs, plan.Items), describeRerunPlans(plan.Items)...), nil
		},
		do: func(v *visit, form url.Values) (string, string, error) {
			r, err := v.rerunRequest(form)
			if err != nil {
				return "", "", err
			}
			result, err := v.Rerun(v.ctx(), v.job(), r, writeOptions())
			if err != nil {
				return "", "", err
			}
			if len(result.Items) == 1 {
				return "The run has started.", pathOf("ui/jobs", v.job(), "runs", result.Items[0].New), nil
			}
			return english.Plural(len(result.Items), "run has", "runs have") + " started.", "", nil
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

const skipTeardownsField = "skip_teardowns"

// skipTeardownsFields returns the option of a cancel to stop teardowns too, if the page's run has any.
func (v *visit) skipTeardownsFields() []field {
	r, err := v.WorkflowRun(v.ctx(), v.job(), v.arg("run"))
	isTeardown := func(t api.TaskProgress) bool { return len(t.Undoes) > 0 }
	if err != nil || !slices.ContainsFunc(r.Tasks, isTeardown) { // the runs of other kinds of jobs have no tasks
		return nil
	}
	return []field{{Name: skipTeardownsField, Label: "Also stop the teardowns", Type: "checkbox",
		Help: "Otherwise they still run, and the run ends after them. Stopping them may leave resources behind."}}
}

// markSucceededAction returns the action that marks a task as succeeded.
func markSucceededAction() *action {
	return &action{name: "succeed", operation: "succeed-task", label: "Mark as succeeded",
		explain: "Downstream tasks start as if this one had succeeded. Other failed tasks are not retried. " +
			"A finished run continues in a rerun; if it already has one, the mark applies to the latest.",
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
		do: func(v *visit, form url.Values) (string, string, error) {
			values, err := api.ParseValues(form.Get("values"))
			if err != nil {
				return "", "", err
			}
			w, err := v.SucceedTask(v.ctx(), v.job(), v.arg("run"), v.arg("task"),
				api.TaskValues{Values: values, AfterCleanup: afterCleanupOf(form)}, writeOptions())
			if err != nil {
				return "", "", err
			}
			run := v.arg("run")
			if len(w.Runs) > 0 {
				run = w.Runs[0]
			}
			note := v.arg("task") + " counts as succeeded."
			if !w.Changed {
				note = "Nothing changed: " + v.arg("task") + " had already succeeded in this run."
			}
			return note, pathOf("ui/jobs", v.job(), "runs", run), nil
		}}
}
