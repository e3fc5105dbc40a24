package fault

import (
	"path/filepath"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// effectsDir is the directory with the effects. Tasks in images have it as a volume.
func effectsDir() string { return filepath.Join(built.dir, "effects") }

// pushImage makes the image of the jobs that have one, unless the cluster runs no images.
func (w *world) pushImage() {
	w.Helper()
	if err := devcluster.CheckImages(built.dir); !mesostest.Enabled() && err != nil {
		w.Logf("all jobs run without container images: %v", err)
		return
	}
	image := program.ImageWithCommands(w, "/bin/sh", "/bin/sleep")
	w.image, _ = registrytest.Start(w.whole).Push("tasks:1", image)
}

// inImage lets a job run in the image.
func (w *world) inImage(spec *api.Spec) *api.Spec {
	spec.Image = w.image
	if w.image != "" {
		spec.Volumes = []api.Volume{{Path: effectsDir(), Host: effectsDir()}}
	}
	return spec
}
