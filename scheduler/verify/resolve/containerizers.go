package resolve

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

// setContainerizers adds the containerizers that may run a unit's image to its lookup.
func (r *Resolver) setContainerizers(v *engine.View, u *admit.Unit, out *unitResult) (err error) {
	if u.Spec.Image == "" {
		return nil
	}
	image := api.ParseImageConfig(out.Image)
	image.Containerizers = r.containerizersFor(v, u.Spec, image)
	if err := registry.CheckVolumes(image); err != nil && hasDocker(image.Containerizers) {
		problem := fmt.Sprintf("%s cannot run with Docker, because it %v", u.Spec.Image, err)
		if len(image.Containerizers) == 1 {
			return reject(u, "image", u.Spec.Image,
				problem+": change the Dockerfile, or use containerizer: mesos, which ignores VOLUME")
		}
		image.Containerizers, out.warnings = []api.Containerizer{api.ContainerizerMesos}, append(out.warnings, problem)
	}
	out.warnings = append(out.warnings, dockerWarnings(u.Spec, image)...)
	out.Image, err = json.Marshal(image)
	return err
}

func (r *Resolver) containerizersFor(v *engine.View, spec *api.Spec, image *api.ImageConfig) []api.Containerizer {
	var current *api.ImageConfig
	if stored := v.Deploy(spec.Job, v.Job(spec.Job).GetDeploy()).GetImage(); len(stored) > 0 {
		current = api.ParseImageConfig(stored)
	}
	return r.Policy.ContainerizersFor(spec, image, current)
}

func hasDocker(list []api.Containerizer) bool { return slices.Contains(list, api.ContainerizerDocker) }
