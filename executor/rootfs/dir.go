package rootfs

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"github.com/perigee-sched/perigee/executor/process"
)

// Dir has the attributes that a new volume takes from the directory that it covers, as in Docker.
type Dir struct {
	UID, GID int
	Mode     fs.FileMode
}

// VolumeDir returns the attributes of a new volume at path in the image. A user other than root becomes its owner.
func VolumeDir(path string, user process.User) Dir {
	d := Dir{Mode: 0o755}
	if resolved, err := resolveMountPoint(path); err == nil {
		if info, err := os.Stat(resolved); err == nil && info.IsDir() {
			stat := info.Sys().(*syscall.Stat_t)
			d = Dir{int(stat.Uid), int(stat.Gid), info.Mode()}
		}
	}
	if user.UID != 0 && int(user.UID) != d.UID {
		d = Dir{int(user.UID), int(user.GID), d.Mode | 0o700}
	}
	return d
}

// Apply gives the attributes to a directory below root.
func (d Dir) Apply(root *os.Root, name string) error {
	return errors.Join(root.Lchown(name, d.UID, d.GID), root.Chmod(name, d.Mode))
}
