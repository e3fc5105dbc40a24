package core

import (
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A rollback does not move a tag back. So a redeploy, which resolves tags again, may find the image that the job was
// rolled back from.

// rejectRolledBackImages returns an error if the spec of a redeploy would undo a rollback or a cancel.
func (j *job) rejectRolledBackImages(next *api.Spec) *Error {
	current := imagesOf(j.requested().class.spec)
	for _, image := range imagesOf(next) {
		if slices.Contains(current, image) {
			continue
		}
		if d := j.lastDeployOf(image); d != nil && j.hasRolledBackFrom(d) {
			tag, _, _ := strings.Cut(image, "@")
			return conflict("%s still points to the image of deploy %d, which was rolled back: "+
				"move the tag to a good build, or deploy the job's file to use that image anyway", tag, d.rec.Number)
		}
	}
	return nil
}

// lastDeployOf returns the newest deploy that has an image, or nil.
func (j *job) lastDeployOf(image string) *deploy {
	for _, d := range slices.Backward(j.deploys) {
		if slices.Contains(imagesOf(d.class.spec), image) {
			return d
		}
	}
	return nil
}

// hasRolledBackFrom reports whether a person or a later rollback has undone a deploy. A failure does not count.
func (j *job) hasRolledBackFrom(d *deploy) bool {
	undoesIt := func(later *deploy) bool {
		return later.rec.Kind == record.DeployKind_DEPLOY_KIND_ROLLBACK && later.rec.From == d.rec.Number
	}
	return d.rec.EndedBy != "" || slices.ContainsFunc(j.deploys, undoesIt)
}

// imagesOf returns the images of a spec's processes, and of its workflow's tasks.
func imagesOf(spec *api.Spec) (images []string) {
	for _, p := range spec.InImages() {
		images = append(images, *p.Image)
	}
	for _, name := range slices.Sorted(maps.Keys(spec.Tasks)) {
		images = append(images, imagesOf(&spec.Tasks[name].Spec)...)
	}
	return images
}
