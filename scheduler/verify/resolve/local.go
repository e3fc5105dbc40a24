package resolve

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// prefersLocal reports whether the image of a process comes from the local Docker engine, if that has it. Mesos's own
// containerizer, the mirror and signatures all need a registry.
func (r *Resolver) prefersLocal(v *engine.View, spec *api.Spec, p api.Guest) bool {
	return r.Images.Local != nil && p.Name == api.MainProcess && r.Mirror == nil &&
		!r.Policy.RequiresSignatures(spec.Job) && hasDocker(r.containerizersFor(v, spec, new(api.ImageConfig)))
}
