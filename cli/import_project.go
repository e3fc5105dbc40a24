package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/migrate/compose"
)

// projectSubject is the value of --accept with which an import may replace the jobs of another Compose project.
const projectSubject = "project"

// checkProjects warns of each job from a Compose project that replaces one from elsewhere, since many projects have a
// service named db. With refuses, a job of another project is an error.
func checkProjects(ctx context.Context, o *output, c *client.Client, jobs []config.Job, refuses bool) error {
	var conflicts []string
	for _, j := range jobs {
		project := j.Spec.Labels[compose.ProjectLabel]
		if project == "" {
			continue
		}
		current, err := c.Job(ctx, j.Spec.Job)
		switch {
		case isNotFound(err):
		case err != nil && isUnreachable(err):
			return err
		case err != nil:
			o.warn(fmt.Sprintf("cannot check whether %s belongs to another Compose project: %v", j.Spec.Job, err))
		case current.Spec == nil || current.Spec.Labels[compose.ProjectLabel] == "":
			o.warn(fmt.Sprintf("the Compose project %s replaces %s, which has no label %s to show where it is from",
				project, j.Spec.Job, compose.ProjectLabel))
		case current.Spec.Labels[compose.ProjectLabel] != project:
			conflicts = append(conflicts, fmt.Sprintf("the Compose project %s replaces %s of the project %s", project,
				j.Spec.Job, current.Spec.Labels[compose.ProjectLabel]))
		}
	}
	if refuses && len(conflicts) > 0 {
		return &exit.Error{Code: exit.Invalid, Err: errors.New("nothing is deployed, because:\n  " +
			strings.Join(conflicts, "\n  ") + "\nGive each project its own team or stage with --jobs. If the two are " +
			"the same project, set `name` in its Compose file, or add --accept " + projectSubject)}
	}
	o.warn(conflicts...)
	return nil
}
