package executor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/rootfs"
	"github.com/perigee-sched/perigee/executor/volume"
	"github.com/perigee-sched/perigee/internal/retry"
)

// volumeLockInterval is how often the executor retries a volume's lock. A blocking flock(2) could not be canceled.
const volumeLockInterval = 200 * time.Millisecond

// persistentVolume is an open volume of a task.
type persistentVolume struct {
	*volume.Volume
	path string // absolute; a mount in an image, and otherwise a link in the sandbox
}

// openVolumes locks and prepares the task's persistent volumes.
func (t *task) openVolumes(ctx context.Context) error {
	d := t.definition
	for _, v := range d.Spec.PersistentVolumes() {
		i := slices.IndexFunc(d.Volumes, func(a api.AttachedVolume) bool { return a.Name == v.Name })
		if i < 0 {
			return fmt.Errorf("the scheduler has not attached volume %s: upgrade all schedulers", v.Name)
		}
		switch err := t.openVolume(ctx, d.Volumes[i], v.Path); {
		case errors.Is(err, volume.ErrLost):
			t.lostVolume = d.Volumes[i].ID
			return fmt.Errorf("volume %s %w; repair the disk on %s, or start with an empty volume: "+
				"perigee volume abandon %s", v.Name, err, d.Host, t.lostVolume)
		case errors.Is(err, volume.ErrNotProvided):
			return fmt.Errorf("volume %s %w: the agent needs the isolator filesystem/posix or filesystem/linux, "+
				"and for Docker an absolute --work_dir", v.Name, err)
		case err != nil:
			return fmt.Errorf("volume %s: %w", v.Name, err)
		}
	}
	return nil
}

func (t *task) openVolume(ctx context.Context, attached api.AttachedVolume, path string) error {
	sandbox, inImage := t.containerSandbox(), t.definition.Image != nil
	v, err := volume.Open(filepath.Join(sandbox, api.VolumeDir(attached.Name)), attached)
	if err != nil {
		return err
	}
	if !inImage {
		path = filepath.Join(sandbox, path)
	}
	t.volumes = append(t.volumes, persistentVolume{v, path})
	if err := t.lockVolume(ctx, v); err != nil {
		return err
	}
	v.KeepsOwners = t.oneOffVolume(api.OneOffExec) != nil
	if t.isConfined() {
		v.Initial = new(rootfs.VolumeDir(path, t.user))
	}
	return v.Prepare(ctx, t.user, inImage)
}

// lockVolume waits until no other task uses a volume. Mesos does not ensure that if an agent has returned with a new ID,
// or has failed to kill a process.
func (t *task) lockVolume(ctx context.Context, v *volume.Volume) error {
	locked, err := v.TryLock()
	if locked || err != nil {
		return err
	}
	t.report(agent.Starting, api.Report{Phase: api.PhaseFetch}, fmt.Sprintf("waits for volume %s: a process of an "+
		"earlier task still uses it; if it does not exit, kill it on %s", v.Name, t.definition.Host))
	for !locked && err == nil {
		retry.Sleep(ctx, volumeLockInterval)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		locked, err = v.TryLock()
	}
	t.report(agent.Starting, api.Report{Phase: api.PhaseFetch}, "")
	return err
}

// exposeVolumes leaves each volume's data at its path. It runs after everything that could take the path.
func (t *task) exposeVolumes() (err error) {
	sandbox := t.config.Agent.Sandbox
	for _, v := range t.volumes {
		if t.definition.Image == nil {
			err = os.Symlink(filepath.Join(sandbox, api.VolumeDataDir(v.Name)), v.path)
		}
		if errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("volume %s: an artifact has created %s in the sandbox: choose another path", v.Name, filepath.Base(v.path))
		} else if err != nil {
			return fmt.Errorf("volume %s: %w", v.Name, err)
		}
	}
	return t.checkVolumePaths()
}

// checkVolumePaths ensures that no process in the calling thread's container mistakes another directory for a volume.
func (t *task) checkVolumePaths() error {
	for _, v := range t.volumes {
		if !v.IsAt(v.path) {
			return fmt.Errorf("volume %s is not at %s: a link or another volume hides it", v.Name, v.path)
		}
	}
	return nil
}

// diagnoseVolumes adds the problems of volumes to the outcome of a task whose processes have exited.
func (t *task) diagnoseVolumes(o *outcome) {
	for _, v := range t.volumes {
		if !v.IsAt(v.path) {
			o.message += fmt.Sprintf("; %s was removed or replaced, so later writes did not reach volume %s: "+
				"remove only the files in it", filepath.Base(v.path), v.Name)
			if o.state == agent.Finished {
				o.state = agent.Failed
			}
		}
		if o.state == agent.Failed && v.IsFull() {
			o.message += fmt.Sprintf("; the disk of volume %s is full: delete files, for example in setup", v.Name)
		}
	}
}

func (t *task) closeVolumes() {
	for _, v := range t.volumes {
		v.Close()
	}
}
