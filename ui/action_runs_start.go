package ui

import (
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

const (
	parameterField = "parameter." // followed by the name
	againField     = "again"
)

// startRunAction starts a run, with the values of the run in the query `like` if there is one. The scheduler decides
// whether that is a rerun.
func startRunAction() *action {
	return &action{name: "run", operation: "start-runs", label: "Run", explain: "Starts a run with these parameters.",
		basis: jobBasis(pauseFact), fields: (*visit).runFields, do: (*visit).startRun}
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

// parameterInput returns the field of a parameter, with the value of the previous run, or else the default.
func parameterInput(name string, p api.Parameter, previous *api.Run) field {
	value, hasValue := previous.Parameters[name]
	if !hasValue && p.Default != nil {
		value = *p.Default
	}
	mayBeEmpty := p.Default != nil || hasValue && value == ""
	f := field{Name: parameterField + name, Locations: []string{"parameters." + name}, Label: name,
		Help: p.Description, Value: value, Required: !mayBeEmpty}
	if len(p.Values) > 0 {
		f.Type, f.Options = "select", p.Values
		if !slices.Contains(p.Values, value) { // or the browser would choose one
			f.Options = slices.Concat([]string{value}, p.Values)
		}
	}
	return f
}

// submittedValue returns the value of a parameter. An emptied number or boolean stands for the default.
func submittedValue(values url.Values, name string, p api.Parameter) string {
	value := values.Get(parameterField + name)
	if _, err := (api.Parameter{Type: p.Type}).Check(name, value); value == "" && err != nil && p.Default != nil {
		return *p.Default
	}
	return value
}

func (v *visit) startRun(in submission) (result, error) {
	j, previous, err := v.runFormSubjects()
	if err != nil {
		return result{}, err
	}
	resources, err := parseResources(in.Values)
	if err != nil {
		return result{}, err
	}
	run := api.NewRun{Parameters: map[string]string{}, Resources: resources, AfterCleanup: afterCleanupOf(in.Values)}
	if previous.EndedAt != nil {
		run.RerunOf = previous.ID // with the same variables and priority
	}
	for name, p := range j.Spec.Parameters {
		run.Parameters[name] = submittedValue(in.Values, name, p)
	}
	request := api.StartRuns{Runs: []api.NewRun{run}, Again: isChecked(in.Values, againField)}
	w, err := v.SubmitRuns(v.ctx(), v.job(), request, in.options())
	if err != nil {
		return result{}, err
	}
	return result{text: "Started the run.", next: pathOf("ui/jobs", v.job(), "runs", w.Runs[0])}, nil
}
