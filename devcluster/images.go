package devcluster

import (
	"context"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	process "github.com/perigee-sched/perigee/devcluster/container"
	"github.com/perigee-sched/perigee/devcluster/image"
)

// sandboxInImage is where containers with an image have their sandbox: Mesos's default of --sandbox_directory.
const sandboxInImage = "/mnt/mesos/sandbox"

// CheckImages returns why a cluster in this directory cannot run images, or nil if it can.
func CheckImages(dir string) error { return process.CheckImages(dir) }

// provision returns the image of a container or volume, or nil if it has none.
func (a *agentProcess) provision(ctx context.Context, i *mesos.Image) (*image.Image, error) {
	switch {
	case i == nil:
		return nil, nil
	case a.images == nil || i.GetType() != mesos.Image_DOCKER:
		return nil, &unsupportedError{"Unsupported container image type: " + i.GetType().String()}
	}
	found, err := a.images.Get(ctx, *i)
	if err != nil {
		return nil, &unsupportedError{err.Error()}
	}
	return found, nil
}

// setImage gives a container the files of its image, if it has one. It is an executor's container, or nested in one.
func (a *agentProcess) setImage(s *process.Spec, img *image.Image, executor string) {
	if img == nil {
		return
	}
	s.Root = &process.Root{Layers: img.Layers, Sandbox: sandboxInImage}
	s.Directory = img.Config.WorkingDir
	s.Mounts = append(a.cgroupMounts(executor), s.Mounts...)
}
