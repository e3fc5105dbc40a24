package executor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/executor/rootfs"
	"github.com/perigee-sched/perigee/executor/volume"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/retry"
)

// volumeLockInterval is how often the executor retries a volume's lock. A blocking flock(2) could not be canceled.
const volumeLockInterval = 200 * time.Millisecond

// volumeWaitReportInterval limits the updates about awaited processes, since a daemon may keep forking.
const volumeWaitReportInterval = 10 * time.Second

// persistentVolume is an open volume of a task.
type persistentVolume struct {
	*volume.Volume
	path string // absolute; a mount in an image, and otherwise a link in the sandbox

	unknown *api.VolumeOpening // the last opening, if the task must not follow it
	unmark  func()             // see markProcesses; usually nil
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
	for _, v := range t.volumes {
		if v.unknown != nil {
			return fmt.Errorf("volume %s %s", v.Name, v.unknown.Refusal(v.ID))
		}
	}
	return t.markProcesses()
}

// unknownOpenings returns the openings that the task has refused to follow, by the IDs of their volumes.
func (t *task) unknownOpenings() (all map[string]api.VolumeOpening) {
	for _, v := range t.volumes {
		if v.unknown == nil {
			continue
		}
		if all == nil {
			all = map[string]api.VolumeOpening{}
		}
		all[v.ID] = *v.unknown
	}
	return all
}

// markProcesses lets the next task on each volume find the processes of this one.
func (t *task) markProcesses() (err error) {
	if len(t.volumes) == 0 {
		return nil
	}
	first := &t.volumes[0]
	mark := first.Mark()
	first.unmark, err = mark.Set()
	if err != nil { // the agent has a hard limit
		log.Printf("only the lock keeps the next task off this one's volumes: %v", err)
		return nil
	}
	for _, v := range t.volumes {
		if err := v.RecordProcesses(mark, t.user); err != nil {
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
	t.volumes = append(t.volumes, persistentVolume{Volume: v, path: path})
	if err := t.lockVolume(ctx, v); err != nil {
		return err
	}
	if last, ok := v.UnknownOpening(); ok {
		t.volumes[len(t.volumes)-1].unknown = &last
		return nil // openVolumes fails once it has checked the others, so that one decision settles all
	}
	wasStageSwitched := t.definition.User != nil && !v.BelongsTo(t.user)
	v.KeepsOwners = t.oneOffVolume(api.OneOffExec) != nil && !wasStageSwitched
	if t.isConfined() {
		v.Initial = new(rootfs.VolumeDir(path, t.user))
	}
	return v.Prepare(ctx, t.user, inImage)
}

// lockVolume waits until no other task uses a volume. Mesos does not ensure that if an agent has returned with a new ID,
// or has failed to kill a process.
func (t *task) lockVolume(ctx context.Context, v *volume.Volume) error {
	reported, reportedAt := "", time.Time{}
	for {
		locked, err := v.TryLock()
		if err != nil {
			return err
		}
		earlier := v.EarlierProcesses()
		if locked && len(earlier) == 0 {
			break
		}
		message := describeVolumeWait(v.Name, t.definition.Host, earlier)
		if message != reported && time.Since(reportedAt) >= volumeWaitReportInterval {
			reported, reportedAt = message, time.Now()
			t.report(agent.Starting, api.Report{Phase: api.PhaseFetch}, message)
		}
		if retry.Sleep(ctx, volumeLockInterval) != nil {
			return context.Cause(ctx)
		}
	}
	if reported != "" {
		t.report(agent.Starting, api.Report{Phase: api.PhaseFetch}, "")
	}
	return nil
}

// describeVolumeWait says what a task waits for. earlier is empty if only the lock shows that there is a process.
func describeVolumeWait(name, host string, earlier []process.Marked) string {
	const maxNamed = 5
	message := "waits for volume " + name + ": a process of an earlier task still uses it; " +
		"if it does not exit, kill it on " + host
	if len(earlier) == 0 {
		return message
	}
	return message + ": " + english.ListFunc(earlier, maxNamed, process.Marked.String)
}

// exposeVolumes leaves each volume's data at its path, and records the opening. It runs after everything that could take
// the path.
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
	if err := t.checkVolumePaths(); err != nil {
		return err
	}
	for _, v := range t.volumes { // only now, so that a task that cannot get its files has opened nothing
		if err := v.RecordOpening(); err != nil {
			return fmt.Errorf("volume %s: %w", v.Name, err)
		}
	}
	return nil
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
		if v.unmark != nil {
			v.unmark()
		}
		v.Close()
	}
}
