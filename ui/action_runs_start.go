package ui

import (
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

const (
	parameterField   = "parameter." // followed by the name
	againField       = "again"
	lostOutputsField = "lost_outputs"
)

// startRunAction starts a run, with the values of the run in the query `like` if there is one. The scheduler decides
// whether that is a rerun.
func startRunAction() *action {
	return &action{name: "run", operation: "start-runs", label: "Run", explain: "Starts a run with these parameters.",
		fields: (*visit).runFields, do: (*visit).startRun}
}

// runFormSubjects returns the job of the form, and the run in its query. Without one, that is an empty run.
func (v *visit) runFormSubjects() (*api.Job, *api.Run, error) {
	j, err := v.Job(v.ctx(), v.job())
	if err != nil || v.query("like") == "" {
		return j, new(api.Run), err
	}
	previous, err := v.runOrPast(v.job(), v.query("like"))
	return j, previous, err
}

// runFields returns form fields for the job's parameters and resources.
func (v *visit) runFields() ([]field, error) {
	j, previous, err := v.runFormSubjects()
	if err != nil {
		return nil, err
	}
	var fields []field
	for _, name := range slices.Sorted(maps.Keys(j.Spec.Parameters)) {
		fields = append(fields, parameterInput(name, j.Spec.Parameters[name], previous))
	}
	fields = append(fields, resourceFields(j.Spec, previous.Resources)...)
	if previous.EndedAt == nil {
		return fields, nil
	}
	fields = append(fields, afterCleanupFields(j.Spec)...)
	if j.Spec.Kind != api.KindWorkflow && v.isRerunRefused(previous.ID) {
		fields = append(fields, field{Name: againField, Type: "checkbox",
			Label: "Repeat it, even if it has a rerun that is unfinished or has succeeded"})
	}
	return fields, nil
}

// isRerunRefused reports whether a plain rerun of a run would conflict with the job's state.
func (v *visit) isRerunRefused(id string) bool {
	_, err := v.PlanRuns(v.ctx(), v.job(), []api.NewRun{{RerunOf: id}})
	p, ok := errors.AsType[*api.Problem](err)
	return ok && p.Status == http.StatusConflict
}

// shownValue returns the value that the form shows for a parameter: that of the previous run, or else the default.
func shownValue(name string, p api.Parameter, previous *api.Run) (value string, ok bool) {
	if value, ok = previous.Parameters[name]; ok || p.Default == nil {
		return value, ok
	}
	return *p.Default, true
}

func parameterInput(name string, p api.Parameter, previous *api.Run) field {
	value, hasValue := shownValue(name, p, previous)
	mayBeEmpty := p.Default != nil || hasValue && value == ""
	f := field{Name: parameterField + name, Label: name, Help: p.Description, Value: value, Required: !mayBeEmpty}
	switch {
	case len(p.Values) > 0:
		f.Type, f.Options = "select", p.Values
		if hasValue && !slices.Contains(p.Values, value) { // or the browser would choose another
			f.Options = slices.Concat([]string{value}, p.Values)
		}
	case strings.ContainsAny(value, "\r\n"): // a text input drops them
		f.Type = "textarea"
	}
	return f
}

// lineFeeds undoes what a browser does to the line breaks of a form's value.
var lineFeeds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// submittedValue returns the value of a parameter, which is the shown one byte for byte unless the user has edited it.
func submittedValue(form url.Values, name string, p api.Parameter, previous *api.Run) string {
	shown, _ := shownValue(name, p, previous)
	value := lineFeeds.Replace(form.Get(parameterField + name))
	if value == lineFeeds.Replace(shown) {
		return shown
	}
	if _, err := (api.Parameter{Type: p.Type}).Check(name, value); value == "" && err != nil && p.Default != nil {
		return *p.Default // no number or boolean is empty
	}
	return value
}

func (v *visit) startRun(form url.Values) (note, next string, err error) {
	j, previous, err := v.runFormSubjects()
	if err != nil {
		return "", "", err
	}
	resources, err := parseResources(form)
	if err != nil {
		return "", "", err
	}
	run := api.NewRun{Parameters: map[string]string{}, Resources: resources, AfterCleanup: afterCleanupOf(form)}
	if previous.EndedAt != nil {
		run.RerunOf = previous.ID // with the same variables and priority
	}
	for name, p := range j.Spec.Parameters {
		run.Parameters[name] = submittedValue(form, name, p, previous)
	}
	request := api.StartRuns{Runs: []api.NewRun{run}, Again: form.Get(againField) != ""}
	w, err := v.SubmitRuns(v.ctx(), v.job(), request, writeOptions())
	if err != nil {
		return "", "", err
	}
	return "The run has started.", pathOf("ui/jobs", v.job(), "runs", w.Runs[0]), nil
}

// rerunGroupAction repeats the failures of the group in the query.
func rerunGroupAction() *action {
	return &action{name: "rerun", operation: "rerun-group", label: "Repeat failures",
		explain: "Starts a new run for each run in the group that failed or was cancelled.",
		fields:  (*visit).rerunGroupFields, do: (*visit).rerunGroup}
}

func (v *visit) rerunGroupFields() ([]field, error) {
	j, err := v.Job(v.ctx(), v.job())
	if err != nil {
		return nil, err
	}
	fields := afterCleanupFields(j.Spec)
	request := api.RerunGroup{Group: v.query("group"), AfterCleanup: api.AfterCleanupKeep, Plan: true}
	plan, err := v.RerunGroup(v.ctx(), v.job(), request, client.WriteOptions{})
	if err != nil || plan.OutputsLost == 0 {
		return fields, nil // submitting the form reports the error
	}
	return append(fields, field{Name: lostOutputsField, Type: "checkbox", Label: "Also repeat " +
		english.Count(plan.OutputsLost, "run") + " whose command succeeded, but whose outputs were lost"}), nil
}

func (v *visit) rerunGroup(form url.Values) (note, next string, err error) {
	request := api.RerunGroup{Group: v.query("group"), LostOutputs: form.Get(lostOutputsField) != "",
		AfterCleanup: afterCleanupOf(form)}
	result, err := v.RerunGroup(v.ctx(), v.job(), request, writeOptions())
	if err != nil {
		return "", "", err
	}
	note = english.Plural(len(result.Runs), "run has", "runs have") + " started."
	if result.OutputsLost > 0 {
		note += " " + english.Plural(result.OutputsLost, "run with lost outputs was", "runs with lost outputs were") +
			" left out."
	}
	if result.Superseded > 0 {
		note += " " + english.Plural(result.Superseded, "run has", "runs have") + " been superseded outside the group."
	}
	if result.Expired > 0 {
		note += " " + english.Plural(result.Expired, "run is", "runs are") + " no longer kept, and cannot be repeated."
	}
	return note, v.groupPath(), nil
}
