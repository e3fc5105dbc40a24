package cli

import "github.com/perigee-sched/perigee/api"

// printJobSources prints the repositories that deploy a job, and whether it matches their newest commits.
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
