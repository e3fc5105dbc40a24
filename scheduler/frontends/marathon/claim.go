package marathon

import (
	"fmt"
	"path"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	migrate "github.com/perigee-sched/perigee/migrate/marathon"
)

// validID accepts only one spelling of each ID, so that ownership cannot be evaded with .. or //.
var validID = lazyregexp.New(`^(/[a-z0-9]([a-z0-9.-]*[a-z0-9])?)+$`)

// checkClaim returns why a job may not be listed as an app. ownerOf is nil if any job may be any app.
func checkClaim(ownerOf func(id string) string, job, id string) error {
	switch stage := path.Dir(job); {
	case !validID().MatchString(id):
		return fmt.Errorf("%q is not an app's ID: write it as /shop/web, with a-z, 0-9, hyphens and dots", id)
	case ownerOf != nil && ownerOf(id) != stage:
		return fmt.Errorf("%s does not own app %s: an operator can put %[2]s=%[1]s first in marathon.apps", stage, id)
	}
	return nil
}

// checkClaims returns why a service may not be listed as the app that its labels name.
func checkClaims(ownerOf func(id string) string, spec *api.Spec) error {
	if err := checkClaim(ownerOf, spec.Job, absoluteID(spec.Labels[migrate.IDLabel])); err != nil {
		return err
	}
	if group, ok := spec.Labels[deploymentGroupLabel]; ok {
		if err := checkClaim(ownerOf, spec.Job, absoluteID(group)); err != nil {
			return fmt.Errorf("label %s: %w", deploymentGroupLabel, err)
		}
	}
	return nil
}

// CheckRoutes returns why routers may not act on the labels of a service's tasks. It takes the same permission as being
// listed as an app. ownerOf is nil if all jobs have that.
func CheckRoutes(ownerOf func(id string) string, spec *api.Spec) error {
	switch {
	case ownerOf == nil:
		return nil
	case spec.Labels[migrate.IDLabel] == "":
		return fmt.Errorf("set the label %s to an app that marathon.apps assigns to %s, or ask an operator for one",
			migrate.IDLabel, path.Dir(spec.Job))
	}
	return checkClaims(ownerOf, spec)
}

// CheckLabels returns the problems of a service whose labels name an invalid app, or that of another team. An app
// without an owner is allowed, and so is one of another stage, because the stages of a job file share their labels.
func CheckLabels(ownerOf func(id string) string, spec *api.Spec) (problems []api.ProblemField) {
	if spec.Kind != api.KindService || spec.Labels[migrate.IDLabel] == "" {
		return nil
	}
	for _, label := range []string{migrate.IDLabel, deploymentGroupLabel} {
		value, ok := spec.Labels[label]
		id := absoluteID(value)
		err := checkClaim(ownerOf, spec.Job, id)
		if !ok || err == nil {
			continue
		}
		if !validID().MatchString(id) || ownerOf(id) != "" && path.Dir(ownerOf(id)) != api.JobKey(spec.Job).Team() {
			problems = append(problems,
				api.ProblemField{Location: strict.Join("labels", label), Value: value, Message: err.Error()})
		}
	}
	return problems
}
