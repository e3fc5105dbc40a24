package cli

import (
	"context"
	"errors"
	"net/http"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// jobSources returns the repositories that deploy a job, or nil if the scheduler is too old to report them.
func jobSources(ctx context.Context, c *client.Client, job string) ([]api.Repository, error) {
	sources, err := c.JobSources(ctx, job)
	if p := new(api.Problem); errors.As(err, &p) {
		switch p.Status {
		case http.StatusBadRequest, http.StatusNotFound, http.StatusUnprocessableEntity:
			return nil, nil
		}
	}
	return sources, err
}

// printJobSources prints the result of jobSources: where the job comes from, and whether it matches the newest commit.
func printJobSources(o *output, sources []api.Repository) {
	for _, r := range sources {
		for _, j := range r.Jobs {
			o.printf("Source: repository %s, %s, commit %.8s (%s)\n", r.Name, j.File, j.Commit, o.syncState(j.Sync))
			if j.Detail != "" {
				o.println("  " + j.Detail)
			}
		}
		switch r.State {
		case api.RepositoryFailing:
			o.printf("  %s\n  `perigee repository show %s` has the details.\n", o.paint(red, r.Trouble()), r.Name)
		case api.RepositoryWaiting:
			o.printf("  The newest commit is waiting: `perigee repository show %s` says why.\n", r.Name)
		case api.RepositoryDegraded, api.RepositoryDeployed, api.RepositoryUnchecked:
		}
	}
}
