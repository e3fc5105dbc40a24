package doctor

import (
	"context"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/frontends/repository"
)

// checkRepositories resolves the ref of each Git repository with its credentials. A standby never does that, so a
// missing file or host key there would otherwise show only after a failover.
func (d *doctor) checkRepositories(ctx context.Context) []Finding {
	c := d.Config.Repositories
	if c.File == "" {
		return nil
	}
	repos, err := config.ReadRepositories(c.File)
	if err != nil {
		return []Finding{failed("correct repositories.file; the scheduler's user must be able to read it", "%v", err)}
	}
	if _, err := exec.LookPath("git"); err != nil && len(repos) > 0 {
		return []Finding{failed("install git, or add it to the scheduler's container image",
			"git is not installed, so no repository can be followed")}
	}
	options := repository.Options{Secret: os.ReadFile, Size: int64(c.Size), Timeout: c.Timeout.Std()}
	findings := make([]Finding, len(repos))
	var probes errgroup.Group
	probes.SetLimit(8)
	for i, name := range slices.Sorted(maps.Keys(repos)) {
		probes.Go(func() error {
			findings[i] = probeRepository(ctx, options, repos[name])
			return nil
		})
	}
	_ = probes.Wait() // the findings have the errors
	return findings
}

func probeRepository(ctx context.Context, options repository.Options, r config.Repository) Finding {
	if filepath.IsAbs(r.Push) {
		if _, err := os.ReadFile(r.Push); err != nil {
			return warning("correct push_secret; the scheduler's user must be able to read it", "%s: %v", r.Name, err)
		}
	}
	if r.Login != "" && !filepath.IsAbs(r.Login) {
		return passed(
			"%s was not contacted, since its credentials are a stored secret: `perigee repository check %[1]s` "+
				"tests them", r.Name)
	}
	commit, err := repository.Probe(ctx, options, &r)
	if err != nil {
		return warning("correct its url, ref, directory, credentials or known_hosts in repositories.file",
			"%s: %v", r.Name, err)
	}
	return passed("%s is readable, at commit %.8s", r.Name, commit)
}
