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
		if d := j.rolledBackDeployOf(image); d != nil {
			tag, _, _ := strings.Cut(image, "@")
			return conflict("%s still points to the image of deploy %d, which was rolled back: "+
				"move the tag to a good build, or deploy the job's file to use that image anyway", tag, d.rec.Number)
		}
	}
	return nil
}

// rolledBackDeployOf returns the deploy of an image that a person or a later rollback has undone. It returns nil if
// there is none, or if the image was deployed again since. A failure does not count.
func (j *job) rolledBackDeployOf(image string) *deploy {
	hasImage := func(d *deploy) bool { return d != nil && slices.Contains(imagesOf(d.class.spec), image) }
	for _, d := range slices.Backward(j.deploys) {
		switch from := j.deploy(d.rec.From); {
		case d.rec.IsRestart(): // it has not chosen its image
		case hasImage(d) && d.rec.WasEndedByPerson():
			return d
		case hasImage(d):
			return nil
		case d.rec.Kind == record.DeployKind_DEPLOY_KIND_ROLLBACK && hasImage(from):
			return from
		}
	}
	return nil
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
