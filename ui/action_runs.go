package ui

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

func (s *Server) addRunActions() {
	s.addActions(runRoute, cancelRunAction())
	s.addActions(jobRoute, startRunAction(), cancelRunsAction(), rerunGroupAction())
}

const (
	skipTeardownsField = "skip_teardowns"
	lostOutputsField   = "lost_outputs"
)

func cancelRunAction() *action {
	return &action{name: "cancel", operation: "cancel-run", label: "Cancel", danger: true,
		explain: "Stops the run's tasks, and starts no new ones.",
		basis:   runBasis, fields: (*visit).skipTeardownsFields,
		do: func(v *visit, in submission) (result, error) {
			cancel := v.CancelRun
			if isChecked(in.Values, skipTeardownsField) {
				cancel = v.CancelRunSkippingTeardowns
			}
			_, err := cancel(v.ctx(), v.job(), v.arg("run"), in.options())
			return result{text: "Cancelled the run."}, err
		}}
}

func runBasis(v *visit, _ url.Values) (subject, error) {
	r, err := v.runOrPast(v.job(), v.arg("run"))
	if err != nil {
		return subject{}, err
	}
	return subject{Name: "a run of " + r.Job, Facts: runFacts(r)}, nil
}

func runFacts(r *api.Run) []fact {
	var parameters []string
	for _, name := range slices.Sorted(maps.Keys(r.Parameters)) {
		parameters = append(parameters, name+"="+r.Parameters[name])
	}
	facts := []fact{{"Run", r.ID}, {"Group", r.Group}, {"Parameters", strings.Join(parameters, ", ")}}
	if r.Interval != nil {
		facts = append(facts, fact{"For", r.Interval.Label()})
	}
	if r.Rerun != nil {
		facts = append(facts, fact{"Repeated as", r.Rerun.ID})
	}
	return append(facts, fact{"Requested by", r.RequestedBy}, fact{"Ended", factIf(r.EndedAt != nil, r.State)})
}

// skipTeardownsFields returns the option of a cancel to stop teardowns too, if the page's run has any.
func (v *visit) skipTeardownsFields() ([]field, error) {
	r, err := v.WorkflowRun(v.ctx(), v.job(), v.arg("run"))
	isTeardown := func(t api.TaskProgress) bool { return len(t.Undoes) > 0 }
	if err != nil || !slices.ContainsFunc(r.Tasks, isTeardown) { // the runs of other kinds of jobs have no tasks
		return nil, nil
	}
	skip := field{Name: skipTeardownsField, Label: "Also stop the teardowns", Type: "checkbox",
		Help: "Otherwise they still run, and the run ends after them. Stopping them may leave resources behind."}
	j, err := v.Job(v.ctx(), v.job())
	if err == nil && j.State == "removing" { // the removal has cancelled everything else
		skip.Value = "yes"
	}
	return []field{skip}, err
}

// runGroupBasis returns the basis of an action on the group in the query.
func runGroupBasis(factsOf func(*api.RunGroup) []fact) func(*visit, url.Values) (subject, error) {
	return func(v *visit, _ url.Values) (subject, error) {
		g, err := v.RunGroup(v.ctx(), v.job(), v.query("group"))
		if err != nil {
			return subject{}, err
		}
		return subject{Name: "group " + g.Group + " of " + g.Job, Facts: factsOf(g)}, nil
	}
}

func cancelRunsAction() *action {
	return &action{name: "cancel-runs", operation: "cancel-runs", label: "Cancel runs", danger: true,
		explain: "Stops the tasks of all unfinished runs in the group, and retries nothing.",
		basis:   runGroupBasis(func(g *api.RunGroup) []fact { return []fact{{"Runs", fmt.Sprint(g.Runs.Total)}} }),
		do: func(v *visit, in submission) (result, error) {
			w, err := v.CancelRuns(v.ctx(), v.job(), api.CancelRuns{Group: v.query("group")}, in.options())
			if err != nil {
				return result{}, err
			}
			return result{text: "Cancelled " + english.Count(len(w.Runs), "run") + ".", next: v.groupPath()}, nil
		}}
}

// groupPath returns the path of the group in the query.
func (v *visit) groupPath() string { return runGroupPath(v.job(), v.query("group")) }

func rerunGroupAction() *action {
	return &action{name: "rerun", operation: "rerun-group", label: "Repeat failures",
		explain: "Starts a new run for each run in the group that failed or was cancelled.",
		basis: runGroupBasis(func(g *api.RunGroup) []fact {
			facts := []fact{{"Failed", fmt.Sprint(g.Runs.Failed)}, {"Cancelled", fmt.Sprint(g.Runs.Cancelled)},
				{"Ended", factTime(g.EndedAt)}}
			if len(g.Failures) > 0 { // after a colleague's rerun, as many may have failed again
				facts = append(facts, fact{"First failure", g.Failures[0].ID})
			}
			return facts
		}),
		fields: (*visit).rerunGroupFields, do: (*visit).rerunGroup}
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

func (v *visit) rerunGroup(in submission) (result, error) {
	request := api.RerunGroup{Group: v.query("group"), LostOutputs: isChecked(in.Values, lostOutputsField),
		AfterCleanup: afterCleanupOf(in.Values)}
	rerun, err := v.RerunGroup(v.ctx(), v.job(), request, in.options())
	if err != nil {
		return result{}, err
	}
	text := "Started " + english.Count(len(rerun.Runs), "run") + "."
	if rerun.OutputsLost > 0 {
		text += " Left out " + english.Count(rerun.OutputsLost, "run") + " with lost outputs."
	}
	if rerun.Superseded > 0 {
		text += " " + english.Plural(rerun.Superseded, "run has", "runs have") + " been superseded outside the group."
	}
	if rerun.Expired > 0 {
		text += " " + english.Plural(rerun.Expired, "run is", "runs are") + " no longer kept, and cannot be repeated."
	}
	return result{text: text, next: v.groupPath()}, nil
}
