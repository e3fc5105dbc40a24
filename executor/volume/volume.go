// Package volume owns the layout of a persistent volume on its agent: it verifies, locks and initializes the volume,
// and gives its data to a user. The executor decides where a task sees the data.
//
// No entry of a volume is trusted: when an agent restarts, it gives the volume's directory to the task's user.
package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// The files beside api.VolumeData. docs/compatibility.md describes them.
const (
	markerFile = "perigee-volume"
	lockFile   = "perigee-lock"
	ownerFile  = "perigee-owner"

	openedFile    = "perigee-opened"
	processesFile = "perigee-processes"
)

var (
	// ErrLost means that a directory does not have the volume's data.
	ErrLost = errors.New("is lost")
	// ErrNotProvided means that the containerizer has not put the volume into the sandbox.
	ErrNotProvided = errors.New("is not in the sandbox")
)

// Volume is an open persistent volume. Call TryLock until it succeeds, wait for EarlierProcesses, and then call Prepare.
type Volume struct {
	api.AttachedVolume
	// KeepsOwners means that Prepare leaves the files of earlier tasks to their owners.
	KeepsOwners bool
	// Initial has the owner and mode of a new volume, nil for the default.
	Initial *rootfs.Dir

	root *os.Root
	lock *os.File
	data fs.FileInfo // set by Prepare
}

// Open opens the volume at dir, which must be a mount or a link. It changes nothing if the volume is lost.
func Open(dir string, attached api.AttachedVolume) (*Volume, error) {
	root, err := openRoot(dir)
	if err != nil {
		return nil, err
	}
	v := &Volume{AttachedVolume: attached, root: root}
	if _, err = v.verify(); err == nil {
		v.lock, err = root.OpenFile(lockFile, os.O_RDONLY|os.O_CREATE|unix.O_NONBLOCK, 0o600)
	}
	if err != nil {
		root.Close()
		return nil, err
	}
	return v, nil
}

func openRoot(dir string) (*os.Root, error) {
	if _, err := os.Readlink(dir); err != nil {
		if mounted, err := rootfs.IsMountPoint(dir); !mounted {
			return nil, errors.Join(ErrNotProvided, err)
		}
	}
	root, err := os.OpenRoot(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: its directory is missing", ErrLost)
	}
	return root, err
}

// TryLock locks the volume, unless another task has. All processes that the executor starts inherit the lock, so it
// also lasts while one of them outlives a killed executor.
func (v *Volume) TryLock() (locked bool, err error) {
	err = unix.Flock(int(v.lock.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return false, nil
	}
	if err == nil {
		_, err = unix.FcntlInt(v.lock.Fd(), unix.F_SETFD, 0)
	}
	return err == nil, os.NewSyscallError("flock", err)
}

// IsAt reports whether path leads to the data of a prepared volume.
func (v *Volume) IsAt(path string) bool {
	info, err := os.Stat(path)
	return err == nil && os.SameFile(info, v.data)
}

// IsFull reports whether the volume's file system has almost no space or no inodes left. Programs often remove the file
// that did not fit, so some space may be free.
func (v *Volume) IsFull() bool {
	var s unix.Statfs_t
	if unix.Fstatfs(int(v.lock.Fd()), &s) != nil {
		return false
	}
	return s.Bavail < s.Blocks/20 && s.Bavail*uint64(s.Bsize) < 32<<20 || s.Files > 0 && s.Ffree == 0
}

// Close releases the executor's share of the lock.
func (v *Volume) Close() {
	v.lock.Close()
	v.root.Close()
}
