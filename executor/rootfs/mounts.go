package rootfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/internal/osthread"
)

// stagingDir has temporary mount points and files. It is not part of the image, and only root can write there.
const stagingDir = "/dev"

// Hide removes a mount from the container, and returns a path at which only this process still finds its
// files. The path works as long as the returned file is open.
func Hide(mount string) (string, *os.File, error) {
	dir, err := os.Open(mount)
	if err != nil {
		return "", nil, err
	}
	if err := RemoveMount(mount); err != nil {
		dir.Close()
		return "", nil, err
	}
	return pathOf(dir), dir, nil
}

func pathOf(open *os.File) string { return fmt.Sprintf("/proc/self/fd/%d", open.Fd()) }

// RemoveMount removes a mount from the container, with all mounts below it and its mount point.
func RemoveMount(mount string) error {
	err := unix.Mount("", mount, "", unix.MS_REC|unix.MS_PRIVATE, "") // the agent must keep its own
	if err == nil {
		err = unix.Unmount(mount, unix.MNT_DETACH)
	}
	if err != nil {
		return fmt.Errorf("hide %s from tasks: %w", mount, err)
	}
	return os.Remove(mount)
}

// ReplaceMount replaces a mount with one of dir, which may be inside it.
func ReplaceMount(mount string, dir *os.File) error {
	remount, err := stageMount(pathOf(dir), mount)
	if err != nil {
		return fmt.Errorf("mount %s: %w", dir.Name(), err)
	}
	if err := RemoveMount(mount); err != nil {
		return err
	}
	return remount()
}

// MakeDirIn opens the directory path below root, and creates it if necessary. Links on the way to it start from root,
// so those of the agent do not lead into the image. The directory itself must not be a link.
func MakeDirIn(root, path string) (dir *os.File, err error) {
	err = osthread.Run(func() (err error) {
		if err = unix.Unshare(unix.CLONE_FS); err == nil {
			err = unix.Chroot(root)
		}
		if err != nil {
			return err
		}
		if info, err := os.Lstat(path); err == nil && info.Mode().Type() == fs.ModeSymlink {
			return errors.New("it is a symbolic link: name its target, or use a bind mount")
		}
		err = os.MkdirAll(path, 0o711)
		if err == nil {
			dir, err = os.OpenFile(path, unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
		}
		return err
	})
	return dir, err
}

// BindOver bind-mounts source over target, a directory of the image. It creates target if necessary.
// The mounts at submounts, which are below target, remain visible.
func BindOver(target, source string, submounts ...string) error {
	target, err := resolveMountPoint(target)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(target, 0o755); err != nil {
		return fmt.Errorf("make %s in the image: %w", target, err)
	}
	var remounts []func() error
	for _, path := range submounts {
		f, err := stageMount(path, path)
		if err != nil {
			return fmt.Errorf("preserve the volume %s: %w", path, err)
		}
		remounts = append(remounts, f)
	}
	if err := unix.Mount(source, target, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("mount %s: %w", target, err)
	}
	for i, f := range remounts {
		_, err := Resolve(submounts[i]) // a persistent volume may have links
		if err == nil || target == SharedMemoryDir {
			err = f()
		}
		if err != nil {
			return fmt.Errorf("preserve the volume %s: %w", submounts[i], err)
		}
	}
	return nil
}

// Protect makes the mount at a path read-only.
func Protect(path string) error { return remount(path, unix.MS_RDONLY) }

// stageMount bind-mounts path at a temporary location, and returns a function that moves it to target. A mount that is
// reachable only through a file descriptor would not work: /proc may belong to another PID namespace.
func stageMount(path, target string) (remount func() error, err error) {
	staging, err := os.MkdirTemp(stagingDir, "perigee-volume-")
	if err != nil {
		return nil, err
	}
	if err := unix.Mount(path, staging, "", unix.MS_BIND, ""); err != nil {
		return nil, errors.Join(err, os.Remove(staging))
	}
	return func() error {
		err := os.MkdirAll(target, 0o755)
		if err == nil {
			err = unix.Mount(staging, target, "", unix.MS_BIND, "") // preserves the read-only flag
		}
		return errors.Join(err, unix.Unmount(staging, unix.MNT_DETACH), os.Remove(staging))
	}, nil
}

// SharedMemoryDir has POSIX shared memory.
const SharedMemoryDir = "/dev/shm"

// resolveMountPoint is like Resolve, but accepts SharedMemoryDir. That is a mount, which tasks cannot replace.
func resolveMountPoint(path string) (string, error) {
	if path == SharedMemoryDir {
		return path, nil
	}
	return Resolve(path)
}

// stopPropagation ensures that a mount over the one at path does not appear on the agent.
func stopPropagation(path string) error {
	err := unix.Mount("", path, "", unix.MS_PRIVATE, "")
	if err != nil && !errors.Is(err, unix.EINVAL) { // not a mount point
		return fmt.Errorf("make the mount %s private: %w", path, err)
	}
	return nil
}

// makeMountPoint creates a directory or an empty file, unless it exists.
func makeMountPoint(path string, isDir bool) error {
	if isDir {
		return os.MkdirAll(path, 0o755)
	}
	if _, err := os.Lstat(path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, nil, 0o644)
}
