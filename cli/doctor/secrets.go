package doctor

import (
	"context"
	"os"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
)

// checkSecrets checks the keys of stored secrets, and whether the scheduler that runs here can read all of them.
func (d *doctor) checkSecrets(ctx context.Context) (findings []Finding) {
	if path := d.Config.Secrets.Key; path != "" {
		keys, err := secrets.Read(path)
		if err != nil {
			return []Finding{
				failed("restore the file from a copy: without it, stored secrets are lost, "+
					"and tasks that need them wait", "secrets.key: %v", err),
			}
		}
		if info, err := os.Stat(path); err == nil && info.Mode()&0o044 != 0 {
			findings = append(findings,
				warning("chmod 600 "+path, "others on this machine can read the keys in %s", path))
		}
		findings = append(findings, passed("%s has the keys %s; keep a copy apart from backups",
			path, strings.Join(keys.IDs(), ", ")))
	}
	if !d.schedulerRunning {
		return findings
	}
	c, err := d.apiClient()
	if err != nil {
		return findings
	}
	stored, err := c.Secrets(ctx, "") // if the token may not list them, the scheduler's log has the same problems
	if err != nil {
		return findings
	}
	for _, s := range stored {
		if s.Problem != "" {
			findings = append(findings,
				failed("add the key to the file in secrets.key, from a copy, or set the secret again", "%s: %s",
					s.Name, s.Problem))
		}
	}
	return findings
}
