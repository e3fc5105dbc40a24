package doctor

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

const (
	overlayAdvice = "run executors as root (mesos.user) on Linux 4.19, with a usable executor.cache_dir, and with " +
		"--work_dir on a local file system; see docs/reference/executor.md#artifacts. " +
		"The next task with copy: false updates this"
	unknownMethod = "an agent's first task with copy: false shows it"
)

// checkArtifacts reports how agents give artifacts to tasks, as their executors have last reported. Only a real start
// shows whether an executor can mount an overlay.
func (d *doctor) checkArtifacts(ctx context.Context) (findings []Finding) {
	if slices.Contains(d.failedChecks, "journal") {
		return nil
	}
	agents, err := listRecords(ctx, d, d.readJournal(ctx).agents, "/v1/agents")
	if err != nil {
		return []Finding{passed("not checked (%v): `perigee agent show` says how an agent provides artifacts", err)}
	}
	agents = slices.DeleteFunc(agents, func(a api.Agent) bool { return a.Gone })
	if len(agents) == 0 {
		return []Finding{passed("the agents' method is not known yet: %s", unknownMethod)}
	}
	type group struct {
		method api.ArtifactMethod
		reason string
	}
	hosts := map[group][]string{}
	for _, a := range agents {
		g := group{a.ArtifactMethod, a.NoOverlay}
		hosts[g] = append(hosts[g], a.Host)
	}
	for _, g := range slices.SortedFunc(maps.Keys(hosts), func(a, b group) int {
		return cmp.Or(cmp.Compare(a.method, b.method), cmp.Compare(a.reason, b.reason))
	}) {
		n, names := len(hosts[g]), few(hosts[g])
		switch g.method {
		case "":
			findings = append(findings,
				passed("the method of %d of %d agents is not known yet (%s): %s", n, len(agents), unknownMethod, names))
		case api.ArtifactsOverlay:
			findings = append(findings, passed("%d of %d agents use the overlay: %s", n, len(agents), names))
		default:
			findings = append(findings, warning(overlayAdvice, "%d of %d agents use %s instead of the overlay (%s): %s",
				n, len(agents), g.method, g.reason, names))
		}
	}
	return findings
}
