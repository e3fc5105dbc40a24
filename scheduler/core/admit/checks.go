package admit

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// NeedsChecks reports whether an executor without readiness checks would ignore or misread a spec's checks.
func NeedsChecks(s *api.Spec) bool {
	isNew := func(h *api.Health) bool { return h != nil && (h.GRPC != nil || h.PortNumber() != 0) }
	return s.Ready.HasCheck() || isNew(s.Health) ||
		slices.ContainsFunc(s.Sidecars, func(c api.Sidecar) bool { return isNew(c.Health) })
}
