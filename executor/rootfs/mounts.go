package rootfs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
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
	if err := unix.Unmount(mount, unix.MNT_DETACH); err != nil {
		dir.Close()
		return "", nil, fmt.Errorf("hide %s from tasks: %w", mount, err)
	}
	if err := os.Remove(mount); err != nil { // the empty mount point
		dir.Close()
		return "", nil, err
	}
	return fmt.Sprintf("/proc/self/fd/%d", dir.Fd()), dir, nil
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
