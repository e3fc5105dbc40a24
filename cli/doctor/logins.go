package doctor

import (
	"context"
	"maps"
	"os"
	"slices"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

// checkLogins checks the logins of registries, with which the scheduler reads images and agents pull them.
func (d *doctor) checkLogins(ctx context.Context) (findings []Finding) {
	path := d.Config.Images.Logins
	if path == "" {
		return nil
	}
	logins, err := registry.ReadLogins(path)
	if err != nil {
		return []Finding{failed("correct images.logins; the scheduler's user must be able to read the file", "%v", err)}
	}
	if info, err := os.Stat(path); err == nil && info.Mode()&0o004 != 0 {
		findings = append(findings,
			warning("chmod o-r "+path, "everyone on this machine can read the passwords in %s", path))
	}
	for _, host := range slices.Sorted(maps.Keys(logins)) {
		if err := logins.Check(ctx, host, strict.Split(d.Config.Images.InsecureRegistries)); err != nil {
			findings = append(findings,
				warning("correct it with `skopeo login --authfile "+path+" "+host+"`, or remove it", "%s %v",
					host, err))
		} else {
			findings = append(findings, passed("%s accepts its login", host))
		}
	}
	return findings
}
