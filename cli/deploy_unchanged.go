package cli

import (
	"errors"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

// failuresError returns the error for the failures of a response, or nil if it has none.
func failuresError(failures []string) error {
	if len(failures) == 0 {
		return nil
	}
	return &exit.Error{Code: exit.DeployFailed, Err: errors.New(strings.Join(failures, "\n"))}
}

// reportUnchanged reports a request that started no deploy.
func reportUnchanged(o *output, w *api.WrittenDeploy) error {
	if len(w.Failures) > 0 {
		o.warn(w.Warnings...)
		return errors.Join(failuresError(w.Failures), o.show(w, nil))
	}
	return printDeployResult(o, w, "", "Nothing to change: JOB already has this spec, from deploy NUMBER.")
}
