package executor

import (
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// The upper layer of a run's overlay, and the copies of VOLUMEs, need a real file system: the container's own root is
// usually an overlay. They belong in the agent's --work_dir, which is on the disk meant for tasks, and which Mesos
// cleans. But the agent serves sandboxes, and entrypoints write secrets into configuration files. So for a job with
// credentials or a VOLUME, the scheduler mounts the executor's directory, which is above its sandbox and not served.

const (
	// layerMount is below the sandbox. If it is a mount, the agent sees an empty directory.
	layerMount = ".perigee-layer"
	// privateDir is the store's name in the executor's directory.
	privateDir = "perigee-layer"
	// ampleSpace is how many free bytes make the store as good as any larger disk.
	ampleSpace = 10 << 30
)

// layerStore is the place for the changes of an executor's tasks to their image.
type layerStore struct {
	dir       string // in the sandbox
	isPrivate bool   // the agent does not serve it
}

// openLayerStore leaves only the store mounted, if the scheduler has mounted the executor's directory.
func openLayerStore(sandbox string) (*layerStore, error) {
	dir := filepath.Join(sandbox, layerMount)
	isMounted, err := rootfs.IsMountPoint(dir)
	if err != nil {
		return nil, err
	}
	if !isMounted {
		return &layerStore{dir: dir}, os.MkdirAll(dir, 0o700)
	}
	private, err := rootfs.MakeDirIn(dir, "/"+privateDir)
	if err != nil {
		return nil, fmt.Errorf("create %s in the executor's directory: %w", privateDir, err)
	}
	defer private.Close()
	return &layerStore{dir: dir, isPrivate: true}, rootfs.ReplaceMount(dir, private)
}

// layer returns the directory for the overlay of the current or next run.
func (s *layerStore) layer() string { return filepath.Join(s.dir, "run") }

// volumes returns the directory for the copies of VOLUMEs.
func (s *layerStore) volumes() string { return filepath.Join(s.dir, "volumes") }

// checkOverlay returns an error if a job's runs would not behave on an overlay as they do in a new container.
func (s *layerStore) checkOverlay(spec *api.Spec) error {
	if spec.HasCredentials() && !s.isPrivate {
		return errors.New("a job with secrets needs an absolute --work_dir without a colon for that")
	}
	if rootfs.Has32BitPrograms() {
		return errors.New("its 32-bit programs may fail on the inode numbers of an overlay")
	}
	return rootfs.CheckOverlaySupport(s.dir)
}

// checkSpace returns an error if the container's own file system is a better place for a task's files.
func (s *layerStore) checkSpace() error {
	var store, own unix.Statfs_t
	if err := errors.Join(unix.Statfs(s.dir, &store), unix.Statfs("/", &own)); err != nil {
		return err
	}
	if store.Type == unix.TMPFS_MAGIC || store.Type == unix.RAMFS_MAGIC {
		return errors.New("the agent's --work_dir is in memory, so files would count toward the task's limit")
	}
	free := func(stat *unix.Statfs_t) uint64 { return stat.Bavail * uint64(stat.Bsize) }
	if free(&store) < min(free(&own)/2, ampleSpace) {
		return errors.New("the agent's --work_dir has much less free space than the container")
	}
	return nil
}

// prepareVolumes creates and returns the directory for the copies of VOLUMEs. It returns "" if the store is unfit.
func (s *layerStore) prepareVolumes(image *api.ImageConfig) string {
	if len(image.Volumes) == 0 || !s.isPrivate {
		return ""
	}
	if err := errors.Join(s.checkSpace(), os.MkdirAll(s.volumes(), 0o700)); err != nil {
		log.Printf("the image's VOLUMEs stay in the container's file system: %v", err)
		return ""
	}
	return s.volumes()
}

// clear removes all changes. s may be nil.
func (s *layerStore) clear() error {
	if s == nil {
		return nil
	}
	if err := errors.Join(os.RemoveAll(s.layer()), os.RemoveAll(s.volumes())); err != nil {
		return fmt.Errorf("remove the changes to the image: %w", err)
	}
	return nil
}
