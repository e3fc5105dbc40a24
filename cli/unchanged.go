package cli

import (
	"context"
	"errors"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// failuresError returns the error for the failures of a response, or nil if it has none.
func failuresError(failures []string) error {
	if len(failures) == 0 {
		return nil
	}
	return &exitError{code: codeDeployFailed, err: errors.New(strings.Join(failures, "\n"))}
}

// reportUnchanged reports a request that started no deploy.
func reportUnchanged(ctx context.Context, o *output, c *client.Client, w *api.WrittenDeploy) (err error) {
	if w.Failures == nil && w.State == api.DeployFailed {
		w.Failures, err = fetchFailures(ctx, c, w.Job)
	}
	if err != nil || len(w.Failures) > 0 {
		o.warn(w.Warnings...)
		return errors.Join(err, failuresError(w.Failures), o.show(w, nil))
	}
	return printDeployResult(o, w, "", "Nothing to change: JOB already has this spec, from deploy NUMBER.")
}

// checkUnchangedMembers returns the failures of the jobs for which a group has started no deploy.
func checkUnchangedMembers(ctx context.Context, o *output, c *client.Client, g *api.DeployGroup) error {
	failures := g.Failures
	for _, m := range g.Members {
		if g.Failures == nil && m.Deploy == 0 {
			more, err := fetchFailures(ctx, c, m.Job)
			if err != nil {
				o.warn("cannot check whether " + m.Job + " is ready: " + err.Error())
			}
			failures = append(failures, more...)
		}
	}
	return failuresError(failures)
}
