package resolve

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

// Unpin removes the digests from those images of a stored spec that have a tag, in place. Job then resolves them again.
func Unpin(spec *api.Spec) {
	for _, p := range spec.InImages() {
		if tagged, ok := registry.Tagged(*p.Image); ok {
			*p.Image = tagged
		}
	}
	for _, task := range spec.Tasks {
		Unpin(&task.Spec)
	}
}
