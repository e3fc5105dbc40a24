package resolve

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/verify/mirror"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

// Mirroring has two steps, so that admission can come between them. Job and Group only look for copies, and name a
// missing one without a digest. Copy makes those copies, and fills in their digests.

// resolveImage returns the pinned name of a process's image, and the settings that it has once it is mirrored.
func (r *Resolver) resolveImage(
	ctx context.Context, v *engine.View, spec *api.Spec, p api.Guest,
) (string, *api.ImageConfig, error) {
	process := &api.Spec{Job: spec.Job, Image: *p.Image, Command: p.Command, Args: p.Args,
		Entrypoint: p.Entrypoint, Health: p.Health}
	if p.Name == api.MainProcess {
		process.Ready = spec.Ready
	}
	if r.Mirror != nil && r.Mirror.Contains(process.Image) {
		return "", nil, &registry.Error{
			Message: process.Image + " is in the mirror, which jobs may not name: write the original image"}
	}
	if r.prefersLocal(v, spec, p) {
		name, config, err := r.Images.ResolveLocal(ctx, process)
		if name != "" || err != nil {
			return name, config, err
		}
	}
	name, original, err := r.Images.Resolve(ctx, process, r.reusableImages(v, spec))
	if err != nil || r.Mirror == nil {
		return name, original, err
	}
	config := *original // which is cached
	config.NotForMesos = ""
	config.Mirror, err = r.Mirror.Find(ctx, mirror.Image{Job: process.Job, Name: name})
	if e, ok := errors.AsType[*mirror.Error](err); ok && e.Down {
		config.Mirror = r.deployedCopy(v, process.Job, name)
		if config.Mirror != "" {
			err = nil // as without a mirror, a job can keep its image during an outage
		}
	}
	return name, &config, mirrorError(err)
}

// deployedCopy returns the newest copy of an image that a job's deploys have in the current mirror, or "".
func (r *Resolver) deployedCopy(v *engine.View, job, image string) (found string) {
	for name, config := range r.deployedImages(v, job) {
		if api.ImageDigest(name) == api.ImageDigest(image) &&
			strings.HasPrefix(config.Mirror, r.Mirror.Repository(job)+"@") {
			found = config.Mirror
		}
	}
	return found
}

// MissingCopies returns the images of resolved jobs that are not in the mirror yet.
func MissingCopies(jobs ...*admit.Job) (images []mirror.Image) {
	for _, job := range jobs {
		for _, u := range job.Units() {
			for _, image := range missingCopiesOf(u) {
				images = append(images, image)
			}
		}
	}
	return images
}

// missingCopiesOf yields a unit's images that are not in the mirror yet, by process.
func missingCopiesOf(u *admit.Unit) iter.Seq2[string, mirror.Image] {
	return func(yield func(string, mirror.Image) bool) {
		copies := admit.Mirrors(u.Image)
		for _, p := range u.Spec.InImages() {
			if isMissing(copies[p.Name]) && !yield(p.Name, mirror.Image{Job: u.Spec.Job, Name: *p.Image}) {
				return
			}
		}
	}
}

func isMissing(copyName string) bool { return copyName != "" && api.ImageDigest(copyName) == "" }

// Copy makes the missing copies of resolved jobs, and returns the jobs that can be deployed. If that takes more than a
// few seconds, the error has the kind Copying, and a later call continues.
func (r *Resolver) Copy(ctx context.Context, jobs []*admit.Job) ([]*admit.Job, error) {
	copies, err := r.Mirror.Copy(ctx, MissingCopies(jobs...))
	if err != nil {
		return nil, mirrorError(err)
	}
	complete := make([]*admit.Job, len(jobs))
	for i, job := range jobs {
		lookups := admit.Lookups{}
		for _, u := range job.Units() {
			if lookups[u.Task], err = withCopies(u, copies); err != nil {
				return nil, err
			}
		}
		if complete[i], err = admit.Expand(job.Spec(), lookups); err != nil {
			return nil, err
		}
		complete[i].Root().Matched = job.Root().Matched
	}
	return complete, nil
}

// withCopies returns a unit's lookup with the names of the copies that were missing.
func withCopies(u *admit.Unit, copies map[mirror.Image]string) (lookup admit.Lookup, err error) {
	if lookup = u.Lookup; lookup.Image == nil {
		return lookup, nil
	}
	var settings api.ImageConfig
	if err := json.Unmarshal(lookup.Image, &settings); err != nil {
		return lookup, err
	}
	for process, image := range missingCopiesOf(u) {
		if process == api.MainProcess {
			settings.Mirror = copies[image]
		} else {
			settings.Processes[process].Mirror = copies[image]
		}
	}
	lookup.Image, err = json.Marshal(settings)
	return lookup, err
}

// copyImage is Copy for one image. It updates config.
func (r *Resolver) copyImage(ctx context.Context, image mirror.Image, config *api.ImageConfig) error {
	if !isMissing(config.Mirror) {
		return nil
	}
	copies, err := r.Mirror.Copy(ctx, []mirror.Image{image})
	config.Mirror = copies[image]
	return mirrorError(err)
}

// mirrorError converts the errors of package mirror, and returns others unchanged.
func mirrorError(err error) error {
	if e, ok := errors.AsType[*mirror.InProgress](err); ok {
		return &Error{Kind: Copying, Copies: e.Copies,
			Detail: e.Error() + "; nothing was changed yet. The copy continues: repeat the request until it succeeds"}
	}
	e, ok := errors.AsType[*mirror.Error](err)
	switch {
	case !ok:
		return err
	case e.Down:
		return &Error{Kind: RegistryUnavailable, Detail: e.Error() + ". Nothing was changed"}
	}
	return &Error{Kind: MirrorFailed, Detail: e.Error() + ". Nothing was changed"}
}

// MirrorChanges lists the images of a resolved job that stay the same, but that agents would pull from elsewhere.
func (r *Resolver) MirrorChanges(v *engine.View, job *admit.Job) (changes []api.SpecChange) {
	for _, u := range job.Units() {
		d := v.Deploy(u.Spec.Job, v.Job(u.Spec.Job).GetDeploy())
		current := r.Specs.Get(d)
		if current == nil {
			continue
		}
		images, before, after := imagesOf(&current.Spec), admit.Mirrors(d.Image), admit.Mirrors(u.Image)
		for _, p := range u.Spec.InImages() {
			if images[p.Name] == *p.Image && before[p.Name] != after[p.Name] {
				changes = append(changes, api.SpecChange{Field: u.Path() + p.Path + " (pulled from)", Restart: true,
					Old: cmp.Or(before[p.Name], *p.Image), New: cmp.Or(after[p.Name], *p.Image)})
			}
		}
	}
	return changes
}

// storedCopies returns the copies of a deploy and of its tasks' deploys, by original. An image without one has "".
func (r *Resolver) storedCopies(v *engine.View, d *record.Deploy) map[string]string {
	byImage := map[string]string{}
	if parsed := r.Specs.Get(d); parsed != nil {
		copies := admit.Mirrors(d.Image)
		for process, image := range imagesOf(&parsed.Spec) {
			byImage[image] = copies[process]
		}
	}
	for task, number := range d.GetTaskDeploys() {
		maps.Copy(byImage, r.storedCopies(v, v.Deploy(api.PartKey(d.Job, task), number)))
	}
	return byImage
}

// bypassWarnings warns if agents would not pull the images of an earlier deploy from the current mirror.
func (r *Resolver) bypassWarnings(v *engine.View, d *record.Deploy) []string {
	if r.Mirror == nil {
		return nil
	}
	for _, name := range r.storedCopies(v, d) {
		if !r.Mirror.Contains(name) {
			return []string{fmt.Sprintf("deploy %d is from before the mirror %s, so agents do not pull its verified "+
				"copies: deploy the spec again to change that", d.Number, r.Mirror.Prefix)}
		}
	}
	return nil
}
