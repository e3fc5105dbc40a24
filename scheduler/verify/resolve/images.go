package resolve

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/verify/mirror"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

// Image returns the name of an image with its digest, as a job would pin it, and its settings. job selects the login,
// and may be "". It copies the image to the mirror, if there is one.
func (r *Resolver) Image(ctx context.Context, v *engine.View, job, image string) (string, *api.ImageConfig, error) {
	u := &admit.Unit{Spec: &api.Spec{Job: job, Image: image, Command: "pull"}} // the image need not have a command
	out, config := new(unitResult), new(api.ImageConfig)
	if err := r.pin(ctx, v, u, out); err != nil {
		return "", nil, err
	}
	if err := json.Unmarshal(out.Image, config); err != nil {
		return "", nil, err
	}
	return u.Spec.Image, config, r.copyImage(ctx, mirror.Image{Job: job, Name: u.Spec.Image}, config)
}

// pin adds the digests to the images of a unit, so that all its tasks run the same ones.
func (r *Resolver) pin(ctx context.Context, v *engine.View, u *admit.Unit, out *unitResult) (err error) {
	spec := u.Spec
	if !spec.NeedsImages() {
		return nil
	}
	var current map[string]string
	if parsed := r.Specs.Get(v.Deploy(spec.Job, v.Job(spec.Job).GetDeploy())); parsed != nil {
		current = imagesOf(&parsed.Spec)
	}
	var settings api.ImageConfig
	for _, p := range spec.InImages() {
		given := *p.Image
		name, config, err := r.resolveImage(ctx, v, spec, p)
		if err != nil {
			return imageError(u, p.Path, given, current[p.Name], err)
		}
		if api.ImageDigest(given) == "" {
			out.warnings = append(out.warnings, movedTagWarnings(v, spec.Job, current[p.Name], name)...)
		}
		*p.Image = name
		if p.Name == api.MainProcess { // the first one
			settings = *config
			continue
		}
		if settings.Processes == nil {
			settings.Processes = map[string]*api.ImageConfig{}
		}
		settings.Processes[p.Name] = config
	}
	out.Image, err = json.Marshal(settings)
	return err
}

// reusableImages yields the deployed images whose stored settings are complete enough for a spec. Those of a copy lack
// the original's format, and those that were not for Docker may come from a version that did not read VOLUME.
func (r *Resolver) reusableImages(v *engine.View, spec *api.Spec) iter.Seq2[string, *api.ImageConfig] {
	return func(yield func(string, *api.ImageConfig) bool) {
		for name, config := range r.deployedImages(v, spec.Job) {
			lacksFormat := config.Mirror != "" && r.Mirror == nil
			mayLackVolumes := len(config.Volumes) == 0 && !hasDocker(config.Containerizers) &&
				hasDocker(r.containerizersFor(v, spec, config))
			if !lacksFormat && !mayLackVolumes && !yield(name, config) {
				return
			}
		}
	}
}

// deployedImages yields the images of a job's deploys, with their settings.
func (r *Resolver) deployedImages(v *engine.View, job string) iter.Seq2[string, *api.ImageConfig] {
	return func(yield func(string, *api.ImageConfig) bool) {
		v.Deploys(job, func(d *record.Deploy) bool {
			spec, settings := r.Specs.Get(d), api.ImageConfig{}
			if len(d.Image) == 0 || spec == nil || json.Unmarshal(d.Image, &settings) != nil {
				return true
			}
			processes := settings.Processes
			settings.Processes = nil
			for _, p := range spec.Spec.InImages() {
				config := processes[p.Name]
				if p.Name == api.MainProcess {
					config = &settings
				}
				if config != nil && !yield(*p.Image, config) {
					return false
				}
			}
			return true
		})
	}
}

// imagesOf returns the images of a spec, by process.
func imagesOf(spec *api.Spec) map[string]string {
	images := map[string]string{}
	for _, p := range spec.InImages() {
		images[p.Name] = *p.Image
	}
	return images
}

// movedTagWarnings warns if a tag refers to a different image than in the job's current deploy.
func movedTagWarnings(v *engine.View, job, old, name string) (warnings []string) {
	tagged, _, _ := strings.Cut(name, "@")
	if old == name || !strings.HasPrefix(old, tagged+"@") {
		return nil
	}
	return []string{
		fmt.Sprintf("%s is another image than in deploy %d: the tag now has another digest",
			tagged, v.Job(job).Deploy),
	}
}

// imageError reports that an image cannot be deployed, or that its registry is unavailable. The job can keep its
// current image without the registry.
func imageError(u *admit.Unit, location, image, current string, err error) error {
	var regErr *registry.Error
	switch {
	case !errors.As(err, &regErr):
		return err
	case regErr.Down:
		detail := regErr.Message + "; nothing was changed. Try again later"
		if current != "" {
			detail += ", or write the image that the job has: " + current
		}
		return &Error{Kind: RegistryUnavailable, Detail: detail}
	}
	return reject(u, location, image, regErr.Message)
}
