package api

import (
	"fmt"
	"math"
	"time"
)

// PersistentVolume is a volume on an agent, with the resources that Mesos reserves for it.
type PersistentVolume struct {
	ID       string      `json:"id"`       // ID of the volume, which is also its persistence ID in Mesos
	Job      string      `json:"job"`      // job that owns it, as team/stage/name; it may no longer exist
	Instance int         `json:"instance"` // number of its instance; 0 for a cron or batch job
	Name     string      `json:"name"`     // name in the job's spec
	State    VolumeState `json:"state"`    // state of the volume
	Size     Bytes       `json:"size"`     // current size
	Disk     DiskType    `json:"disk"`     // type of its disk
	// Root of its mount disk on the agent.
	Mount string `json:"mount,omitempty"`
	Agent string `json:"agent"` // ID of its agent
	Host  string `json:"host"`  // host name of its agent
	// Resources that are reserved with it for its task and executor, and for growing, as Mesos last reported them.
	Reserved Resources `json:"reserved"`
	Task     string    `json:"task,omitempty"`     // ID of the live task that uses it
	Orphaned string    `json:"orphaned,omitempty"` // why no instance needs it
	// Whether its instance has given it up.
	Abandoned bool      `json:"abandoned,omitempty"`
	Problem   string    `json:"problem,omitempty"` // what is wrong with it, and what to do
	CreatedAt time.Time `json:"created_at"`        // when the scheduler decided to create it
	// Other machines that have the volume, if its instance waits for a choice among them.
	Copies []string `json:"copies,omitempty"`
	// IDs of the volumes that its instance may have used instead, if it waits for a choice after a restore.
	Rivals []string `json:"rivals,omitempty"`
	// Deploy that last opened it, if the scheduler does not know of that, and no other spec starts on it.
	UnknownDeploy int `json:"unknown_deploy,omitempty"`
	// Last measurement of its data; absent if there is none.
	Usage *VolumeUsage `json:"usage,omitempty"`
	// Operations that the caller may perform on the volume now; only in responses to reads.
	Actions Actions `json:"actions,omitempty"`
}

// VolumeUsage is how full a persistent volume was when a task last measured it.
type VolumeUsage struct {
	UsedBytes int64 `json:"used_bytes"` // disk space of its files
	// Rest of its size, or the free space of its disk if that is less.
	AvailableBytes int64     `json:"available_bytes"`
	MeasuredAt     time.Time `json:"measured_at"` // when the scheduler received the measurement
	// Whether the measurement is more than 30 minutes old, or the volume is unreachable.
	Stale bool `json:"stale,omitempty"`
}

// Percent returns how full the volume is, rounded up as by df(1).
func (u VolumeUsage) Percent() int {
	if u.AvailableBytes == 0 {
		return 100
	}
	return int(math.Ceil(100 * float64(u.UsedBytes) / float64(u.UsedBytes+u.AvailableBytes)))
}

// PercentUsed returns how full a volume with a Usage is. Unless its agent enforces the size, that may exceed 100.
func (v PersistentVolume) PercentUsed() int {
	if used, size := v.Usage.UsedBytes, int64(v.Size); 0 < size && size < used {
		return int(math.Ceil(100 * float64(used) / float64(size)))
	}
	return v.Usage.Percent()
}

// VolumeExec is a command to run on a persistent volume, in a task of its own.
type VolumeExec struct {
	// Command with its arguments. It starts in the volume's directory.
	Command []string `json:"command"`
	// Terminal allocates a pseudo-terminal for the command, as an interactive shell needs.
	Terminal bool `json:"terminal,omitempty"`
	// Image to run it in, in place of the job's image, artifacts and user.
	Image string `json:"image,omitempty"`
	// User to run it as, in place of the job's.
	User string `json:"user,omitempty"`
	// Reason is recorded in the audit log. Production stages require it.
	Reason string `json:"reason,omitempty"`
}

// VolumeState is the state of a persistent volume.
type VolumeState string

// The states of a persistent volume.
const (
	VolumeCreating    VolumeState = "creating"    // Mesos has not confirmed it yet
	VolumeReady       VolumeState = "ready"       // it belongs to an instance
	VolumeOrphaned    VolumeState = "orphaned"    // its data is kept, but no instance needs it
	VolumeUnreachable VolumeState = "unreachable" // its agent is not connected to the master
	VolumeLost        VolumeState = "lost"        // its agent no longer has it, or its data
	VolumeRemoving    VolumeState = "removing"    // Mesos has yet to destroy it and to release its reservation
)

// Describe identifies the volume for people.
func (v PersistentVolume) Describe() string {
	return fmt.Sprintf("volume %s of %s/%d (%s on %s)", v.Name, v.Job, v.Instance, v.Size, v.Host)
}

// EraseWarning says what to check before the volume is removed by force, or "" unless it is on a mount disk.
func (v PersistentVolume) EraseWarning() string {
	if v.Mount == "" {
		return ""
	}
	return fmt.Sprintf("Mesos erases whichever disk is mounted at %s on %s: check that %[1]s/perigee-volume has the "+
		"ID %[3]s.", v.Mount, v.Host, v.ID)
}
