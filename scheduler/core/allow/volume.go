package allow

import (
	"cmp"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Need is why a job that is not paused depends on a volume.
type Need uint8

// The values of Need.
const (
	Unneeded Need = iota
	NeededByInstance
	NeededByRollback
	NeededByGroupRollback
)

// Volume is a persistent volume with what depends on it.
type Volume struct {
	*record.Volume
	Need       Need
	User       *record.Task // the live task that has it, or nil
	IsBorrowed bool         // by a user's command
}

// Remove is the rule for destroying a volume.
func (v Volume) Remove(force bool) error {
	isRemoving := v.State == record.VolumeState_VOLUME_STATE_REMOVING
	if err := v.release(); err != nil {
		return err
	}
	if !isRemoving {
		return v.requireUnused()
	}
	return effectIf(force && !v.Forced)
}

// Forget is the rule for deleting only the record of a volume.
func (v Volume) Forget() error {
	if err := cmp.Or(v.release(), v.requireUnused()); err != nil {
		return err
	}
	if v.UnreachableAt == 0 {
		return fmt.Errorf("volume %s cannot be forgotten, since %s is reachable: remove it", v.Id, v.Host)
	}
	return nil
}

func (v Volume) release() error {
	switch {
	case v.Need == NeededByInstance:
		return fmt.Errorf("%s needs volume %s: pause, scale down or remove the job first, or run "+
			"`perigee volume abandon %[2]s`", v.Job, v.Id)
	case v.Need == NeededByRollback:
		return fmt.Errorf("%s needs volume %s again if its deploy is rolled back: wait until the deploy has "+
			"ended, or run `perigee volume abandon %[2]s`", v.Job, v.Id)
	case v.Need == NeededByGroupRollback:
		return fmt.Errorf("%s needs volume %s again if its deploy group is rolled back: wait until the group "+
			"has ended, or run `perigee volume abandon %[2]s`", v.Job, v.Id)
	case v.User.GetState() == record.TaskState_TASK_STATE_UNREACHABLE:
		return fmt.Errorf("task %s may still use volume %s, and is unreachable: run "+
			"`perigee volume abandon %[2]s` first", v.User.Id, v.Id)
	case v.IsBorrowed && v.State != record.VolumeState_VOLUME_STATE_REMOVING:
		return fmt.Errorf("a command runs on volume %s: wait until it has ended", v.Id)
	}
	return nil
}

func (v Volume) requireUnused() error {
	if v.User != nil {
		return fmt.Errorf("task %s still uses volume %s: wait until it has ended", v.User.Id, v.Id)
	}
	return nil
}

// RollbackRestores reports whether reversing a rollout, which may be nil, brings back the instance of a volume.
func RollbackRestores(r *record.Rollout, v *record.Volume) bool {
	return r.GetInstancesChanged() && v.Instance < r.InstancesBefore
}

// Abandon is the rule for taking a volume from its instance.
func Abandon(v *record.Volume) error { return effectIf(v.IsAttached()) }

// Accept is the rule for accepting an unknown deploy's opening of a volume.
func Accept(v *record.Volume) error { return effectIf(v.Openings.GetUnknown() != nil) }

// Reattach is the rule for giving a volume back to its instance, or choosing it among candidates.
func Reattach(v *record.Volume) error {
	switch {
	case len(v.Copies) > 0 && !v.IsLeaving():
		return nil
	case v.IsAttached():
		return effectIf(len(v.Rivals) > 0)
	}
	return Return(v)
}

// Return is the rule for attaching an abandoned volume.
func Return(v *record.Volume) error {
	if v.Status() != api.VolumeOrphaned {
		return fmt.Errorf("volume %s cannot be reattached: it %s", v.Id, v.Condition())
	}
	return nil
}
