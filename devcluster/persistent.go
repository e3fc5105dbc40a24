package devcluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	process "github.com/perigee-sched/perigee/devcluster/container"
	"github.com/perigee-sched/perigee/devcluster/sandbox"
)

// These directories of an agent hold persistent volumes.
const (
	volumesDir    = "volumes"
	mountDisksDir = "disks"
)

func (a *agentProcess) mountDisks() (out []mesos.Resource) {
	for i, size := range a.options.MountDisks {
		root := filepath.Join(a.dir, mountDisksDir, strconv.Itoa(i+1))
		out = append(out, mesos.Resource{
			Name: "disk", Type: mesos.SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: float64(size)},
			Disk: &mesos.Resource_DiskInfo{Source: &mesos.Resource_DiskInfo_Source{
				Type: mesos.Resource_DiskInfo_Source_MOUNT, Mount: &mesos.Resource_DiskInfo_Source_Mount{Root: &root}}},
		})
	}
	return out
}

// volumeDir returns the directory of a persistent volume, at the same path as in Mesos.
func (a *agentProcess) volumeDir(v mesos.Resource) string {
	if mount := v.Disk.Source.GetMount(); mount != nil {
		return mount.GetRoot()
	}
	role := strings.ReplaceAll(v.Reservations[len(v.Reservations)-1].GetRole(), "/", " ")
	return filepath.Join(a.dir, volumesDir, "roles", role, v.Disk.Persistence.ID)
}

func (a *agentProcess) createVolume(v mesos.Resource) error {
	if a.simulator != nil {
		return nil
	}
	return os.MkdirAll(a.volumeDir(v), 0o755)
}

// destroyVolume deletes a volume's files. A mount disk keeps its empty root.
func (a *agentProcess) destroyVolume(v mesos.Resource) error {
	if a.simulator != nil {
		return nil
	}
	if err := a.c.removeTaskFiles(a.volumeDir(v)); err != nil || v.Disk.Source == nil {
		return err
	}
	return a.createVolume(v)
}

// removeTaskFiles removes a directory in which tasks may have left read-only directories, or files of other users.
func (c *Cluster) removeTaskFiles(dir string) error {
	if err := os.RemoveAll(dir); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	if c.fileServer != nil {
		return errors.Join(c.fileServer.reclaim(dir, false), os.RemoveAll(dir))
	}
	return errors.Join(reclaimFiles(filepath.Join(c.opts.Dir, "agents"), dir, false), os.RemoveAll(dir))
}

// attachVolumes makes persistent volumes appear in a sandbox: as mounts, like the isolator filesystem/linux, or as
// links, like filesystem/posix.
func (a *agentProcess) attachVolumes(s *process.Spec, volumes []mesos.Resource, inImage bool) error {
	for _, v := range volumes {
		name := v.Disk.Volume.GetContainerPath()
		if strings.Contains(name, "/") {
			continue // Mesos only logs a warning
		}
		source, target := a.volumeDir(v), filepath.Join(s.Sandbox, name)
		owner, err := sandbox.LookupOwner(s.User)
		if err != nil {
			return err
		}
		if a.options.Volumes {
			err = os.MkdirAll(target, 0o755)
			if inImage {
				target = filepath.Join(sandboxInImage, name)
			}
			s.Mounts = append(s.Mounts,
				process.Mount{Source: source, Target: target, ReadOnly: v.Disk.Volume.GetMode() == mesos.RO})
		} else {
			err = os.Symlink(source, target)
		}
		if err := errors.Join(err, owner.Chown(source)); err != nil {
			return fmt.Errorf("attach persistent volume %s: %w", v.Disk.Persistence.ID, err)
		}
	}
	return nil
}

// sandboxSource returns the source of a mount from a path in a sandbox, which may lie in a persistent volume. Mesos
// mounts those in the agent's namespace. Here, only the container sees them.
func (a *agentProcess) sandboxSource(sandboxDir, path string) string {
	a.c.mu.Lock()
	defer a.c.mu.Unlock()
	name, rest, _ := strings.Cut(filepath.Clean(path), "/")
	for _, v := range a.c.model.Volumes(a.name, filepath.Base(sandboxDir)) {
		if v.Disk.Volume.GetContainerPath() == name {
			return filepath.Join(a.volumeDir(v), rest)
		}
	}
	return filepath.Join(sandboxDir, path)
}

// volumesBelow returns the persistent volumes that come with the mount of a whole sandbox, which is recursive in Mesos.
func (a *agentProcess) volumesBelow(m process.Mount) (mounts []process.Mount) {
	a.c.mu.Lock()
	defer a.c.mu.Unlock()
	for _, v := range a.c.model.Volumes(a.name, filepath.Base(m.Source)) {
		mounts = append(mounts, process.Mount{Source: a.volumeDir(v), ReadOnly: v.Disk.Volume.GetMode() == mesos.RO,
			Target: filepath.Join(m.Target, v.Disk.Volume.GetContainerPath())})
	}
	return mounts
}

// LoseOperations makes an agent miss all operations on reservations and volumes until it next registers.
func (c *Cluster) LoseOperations(name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.model.LoseOperations(name)
	_, err := c.agent(name)
	return err
}

// WipeAgent kills an agent and its containers, and starts it without its ID, reservations and volumes. Mount disks
// keep their files.
func (c *Cluster) WipeAgent(name string) error {
	a, err := c.agent(name)
	if err != nil {
		return err
	}
	err = errors.Join(a.kill(), a.destroyRemaining(), c.removeTaskFiles(filepath.Join(a.dir, volumesDir)))
	c.mu.Lock()
	err = errors.Join(err, a.clearRecords())
	c.mu.Unlock()
	if err != nil {
		return err
	}
	return a.start()
}
