package rootfs

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// KeepWritable makes a directory of the image a mount of its own, which MakeReadOnly does not affect. It creates the
// directory if necessary, and leaves it alone if it is in a volume.
func KeepWritable(path string) error {
	dir, err := MakeImageDir(path)
	if dir == "" || err != nil {
		return err
	}
	if err := unix.Mount(dir, dir, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return fmt.Errorf("mount %s: %w", dir, err)
	}
	return nil
}

// MakeReadOnly makes the image's files read-only, and those for name resolution. Other mounts stay as they are.
func MakeReadOnly() error {
	for _, file := range nameFiles {
		mounted, err := IsMountPoint(file)
		if mounted {
			err = remount(file, unix.MS_RDONLY)
		}
		if err != nil {
			return err
		}
	}
	return remount("/", unix.MS_RDONLY)
}

// remount makes a mount read-only or, if readOnly is 0, writable. It keeps the mount's other restrictions.
func remount(point string, flags uintptr) error {
	var stat unix.Statfs_t
	err := unix.Statfs(point, &stat)
	if err == nil {
		err = unix.Mount("", point, "", unix.MS_REMOUNT|unix.MS_BIND|restrictions(&stat)|flags, "")
	}
	if err != nil {
		return fmt.Errorf("remount %s: %w", point, err)
	}
	return nil
}

// restrictions returns the flags that give another mount the restrictions of a file system.
func restrictions(stat *unix.Statfs_t) uintptr {
	return uintptr(stat.Flags) & (unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC) // the same bits as ST_*
}
