package executor

import (
	"cmp"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// sandboxMount is a volume that is backed by a directory in the container's sandbox.
type sandboxMount struct {
	path, dir  string   // in the image, and in the container's sandbox
	submounts  []string // paths of host volumes below path, which Mesos has already mounted
	persistent bool     // otherwise, it is scratch space
	isAlias    bool     // another one has the same dir
	readOnly   bool
}

// sandboxMounts returns the task's scratch and persistent volumes in mount order.
func (t *task) sandboxMounts() (all []sandboxMount) {
	volumes := api.InMountOrder(t.definition.Spec.Volumes)
	for i, v := range volumes {
		if v.Host != "" {
			continue // Mesos has mounted it
		}
		source := slices.IndexFunc(volumes, func(o api.Volume) bool { return o.Path == cmp.Or(v.SameAs, v.Path) })
		s := sandboxMount{
			path: v.Path, dir: fmt.Sprintf("%s/.perigee-scratch-%d", t.id, source),
			persistent: volumes[source].IsPersistent(), isAlias: source != i, readOnly: source != i && v.ReadOnly,
		}
		if s.persistent {
			s.dir = api.VolumeDataDir(volumes[source].Name)
		}
		for _, inner := range volumes[i+1:] {
			if inner.Host != "" && strings.HasPrefix(inner.Path, v.Path+"/") {
				s.submounts = append(s.submounts, inner.Path)
			}
		}
		all = append(all, s)
	}
	return all
}

// makeScratchVolumes creates the task's scratch volumes.
func (t *task) makeScratchVolumes() error {
	for _, s := range t.sandboxMounts() {
		if s.persistent {
			continue
		}
		t.scratchPaths = append(t.scratchPaths, s.path)
		if s.isAlias {
			continue
		}
		dir, like := filepath.Base(s.dir), rootfs.VolumeDir(s.path, t.user)
		if s.path == "/tmp" {
			like = tmpDir
		}
		if err := errors.Join(t.root.Mkdir(dir, 0o700), like.Apply(t.root, dir)); err != nil {
			return fmt.Errorf("make scratch space for %s: %w", s.path, err)
		}
	}
	return nil
}

// mountVolumes mounts the task's /dev/shm, volumes and sandbox in the calling thread's image. source is where the
// container's sandbox is found there, and sandbox is where the task's is.
func (t *task) mountVolumes(source, sandbox string) error {
	if !t.hasAgentsSharedMemory() {
		if err := rootfs.MountSharedMemory(uint64(t.definition.Spec.ShmSize)); err != nil {
			return err
		}
	}
	if t.definition.Image == nil {
		err := rootfs.BindOver(t.sandbox(), sandbox)
		for _, v := range t.volumes { // where the links in the sandbox lead
			dir := api.VolumeDir(v.Name)
			err = errors.Join(err, rootfs.BindOver(filepath.Join(t.sandbox(), dir), filepath.Join(source, dir)))
		}
		return err
	}
	for _, s := range t.sandboxMounts() {
		err := rootfs.BindOver(s.path, filepath.Join(source, s.dir), s.submounts...)
		if err == nil && s.readOnly {
			err = rootfs.Protect(s.path)
		}
		if err != nil {
			return err
		}
	}
	return rootfs.BindOver(t.sandbox(), sandbox) // last, since it may cover source
}

// hasAgentsSharedMemory reports whether /dev/shm is a directory of the agent.
func (t *task) hasAgentsSharedMemory() bool {
	return slices.ContainsFunc(t.definition.Spec.Volumes,
		func(v api.Volume) bool { return v.Host != "" && v.Path == rootfs.SharedMemoryDir })
}

func hasVolume(spec *api.Spec, path string) bool {
	return slices.ContainsFunc(spec.Volumes, func(v api.Volume) bool { return v.Path == path })
}

// checkScratchVolumes lets an executor that cannot mount use the image's own directories, if they are writable.
func (t *task) checkScratchVolumes() error {
	for _, s := range t.sandboxMounts() {
		if s.persistent && !s.isAlias {
			continue // Mesos has mounted it
		}
		if s.isAlias || os.MkdirAll(s.path, 0o755) != nil || unix.Access(s.path, unix.W_OK) != nil {
			return fmt.Errorf("the volume %s %w", s.path, errNeedsRoot)
		}
		log.Printf("the volume %s is a directory of the image: mounting it %v", s.path, errNeedsRoot)
	}
	return nil
}
