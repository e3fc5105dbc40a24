package ui

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

func rollbackAction() *action {
	return &action{name: "rollback", operation: "roll-back", label: "Roll back", danger: true, basis: jobBasis(),
		explain: "Deploys the spec of an earlier deploy again. While a deploy is in progress, it undoes that one.",
		fields: func(v *visit) ([]field, error) {
			j, err := v.Job(v.ctx(), v.job())
			if err != nil {
				return nil, err
			}
			to := field{Name: "to", Label: "To deploy", Type: "number", Value: v.query("to"), Required: true}
			if to.Value == "" && j.RollbackTo != 0 {
				to.Value = fmt.Sprint(j.RollbackTo)
			}
			fields := []field{to, reasonField()}
			if d := deployInProgress(j); d != nil {
				fields = append(fields, field{Name: "replace", Type: "checkbox",
					Label: fmt.Sprintf("Supersede deploy %d, which is in progress", d.Number),
					Help:  "This is not needed to undo it."})
			}
			return fields, nil
		},
		preview: previewRollback, previewLabel: "Show what would change",
		do: rollBack,
	}
}

// deployInProgress returns the unfinished deploy of a job, or nil.
func deployInProgress(j *api.Job) *api.Deploy {
	if d := j.LatestDeploy; d != nil && d.EndedAt == nil {
		return d
	}
	return nil
}

// rollBack returns to the deploy in the form, and never to a default, which may have changed since it was shown.
func rollBack(v *visit, in submission) (result, error) {
	to, err := rollbackTarget(in.Values)
	if err != nil {
		return result{}, err
	}
	if to == 0 {
		return result{}, fieldError{"to", "enter the number of the deploy to return to"}
	}
	r := api.RollbackRequest{To: to, BasedOn: &in.job().IntentRevision, Replace: isChecked(in.Values, "replace")}
	r.Message = in.Get("reason")
	d, err := v.Rollback(v.ctx(), v.job(), r, in.jobOptions())
	if err != nil {
		return result{}, err
	}
	if !d.Changed {
		return deployResult(d, fmt.Sprintf("Nothing to change: the job already had the spec of deploy %d.", to)), nil
	}
	return deployResult(d, "Started the rollback."), nil
}

// rollbackTarget returns the deploy in a form, or 0 for the default.
func rollbackTarget(form url.Values) (uint32, error) {
	text := strings.TrimSpace(form.Get("to"))
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil && text != "" {
		return 0, fieldError{"to", "enter the number of a deploy"}
	}
	return uint32(n), nil
}

// previewRollback names the target of a rollback, and the fields that it changes.
func previewRollback(v *visit, form url.Values) ([]string, error) {
	number, err := rollbackTarget(form)
	if err != nil {
		return nil, err
	}
	j, err := v.Job(v.ctx(), v.job())
	if err != nil {
		return nil, err
	}
	if number == 0 && j.RolledBack != nil {
		return nil, errors.New(j.RolledBack.Message)
	}
	if number = cmp.Or(number, j.RollbackTo); number == 0 {
		return nil, fmt.Errorf("%s has no earlier successful deploy with another spec", j.Job)
	}
	to, err := v.Deploy(v.ctx(), j.Job, number)
	if isNotFound(err) {
		return nil, fieldError{"to", problemText(err)}
	}
	if err != nil {
		return nil, err
	}
	if to.Archived {
		return nil, fieldError{"to", "only the history still has this deploy: deploy its spec from a file instead"}
	}
	undoesRollout := j.LatestDeploy != nil && j.LatestDeploy.Rollout != nil && j.LatestDeploy.Rollout.Back == number
	if isReturning := undoesRollout && j.RolledBack != nil; isReturning {
		return nil, errors.New(j.RolledBack.Message)
	}
	if d := deployInProgress(j); d != nil && !undoesRollout && !isChecked(form, "replace") {
		return nil, fmt.Errorf("deploy %d is in progress: wait for it, or choose to supersede it", d.Number)
	}
	lines := []string{"Returns to deploy " + describeDeploy(to)}
	if to.Spec == nil || j.Spec == nil {
		return append(lines, "Its spec is no longer kept."), nil
	}
	if !undoesRollout { // only that restores the number of instances
		to.Spec.Instances = j.Spec.Instances
	}
	for _, c := range api.DiffDeploys(api.Deploy{Spec: j.Spec, Defaults: j.Defaults}, *to) {
		lines = append(lines, describeChange(c))
	}
	if len(lines) == 1 {
		lines = append(lines, "The spec stays the same.")
	}
	for _, secret := range to.RollbackSecrets {
		lines = append(lines, "Uses "+secret.String()+".")
	}
	if j.Spec.Before() != nil || to.Spec.Before() != nil {
		lines = append(lines, "update.before does not run, and its changes are not undone.")
	}
	return lines, nil
}

func describeChange(c api.SpecChange) string {
	if c.IsFile() || c.Hidden {
		return c.Field + " changes"
	}
	text := func(value any) string {
		if s, ok := value.(string); ok || value == nil {
			return cmp.Or(s, "none")
		}
		return formatJSON(value)
	}
	return fmt.Sprintf("%s: %s → %s", c.Field, text(c.Old), text(c.New))
}
