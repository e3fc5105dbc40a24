package rootfs

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// MountDevices gives a thread in a mount namespace of its own a /dev of its own, without the executor's files. Its
// nodes are copies, so that their modes and owners are the task's to change.
func MountDevices() error {
	var old unix.Stat_t
	err := errors.Join(unix.Stat("/dev", &old), stopPropagation("/dev"), unix.Chdir("/dev"))
	if err == nil { // relative paths then lead to the covered one
		err = unix.Mount("tmpfs", "/dev", "tmpfs", unix.MS_NOSUID, "mode=755,size=64m")
	}
	if err != nil {
		return fmt.Errorf("mount /dev: %w", err)
	}
	if err := copyDevices(".", old.Dev); err != nil {
		return err
	}
	// The executor opens and mounts this one for each process, so the task must not replace it.
	if err := unix.Mount(os.DevNull, os.DevNull, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("mount %s: %w", os.DevNull, err)
	}
	const queues = "/dev/mqueue"
	if err := os.Mkdir(queues, 0o755); err != nil {
		return err
	}
	_ = unix.Mount("mqueue", queues, "mqueue", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, "") // optional in kernels
	return unix.Chdir("/")
}

// copyDevices copies a directory of the covered /dev, whose file system has the device number filesystem.
func copyDevices(dir string, filesystem uint64) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		name := filepath.Join(dir, e.Name())
		if strings.HasPrefix(name, "perigee") || name == "mqueue" {
			continue
		}
		if err := copyDevice(name, filesystem); err != nil {
			return fmt.Errorf("provide /dev/%s: %w", name, err)
		}
	}
	return err
}

func copyDevice(name string, filesystem uint64) error {
	var stat unix.Stat_t
	if err := unix.Lstat(name, &stat); err != nil {
		return err
	}
	path, kind := "/dev/"+name, stat.Mode&unix.S_IFMT
	switch {
	case kind == unix.S_IFLNK:
		target, err := os.Readlink(name)
		return errors.Join(err, os.Symlink(target, path))
	case name == "pts":
		const options = "newinstance,ptmxmode=0666,mode=0620,gid=5" // as in Docker and Mesos
		return errors.Join(os.Mkdir(path, 0o755),
			unix.Mount("devpts", path, "devpts", unix.MS_NOSUID|unix.MS_NOEXEC, options))
	case kind == unix.S_IFDIR && stat.Dev == filesystem:
		return errors.Join(os.Mkdir(path, 0o700), copyAccess(path, &stat), copyDevices(name, filesystem))
	case (kind == unix.S_IFCHR || kind == unix.S_IFBLK) && unix.Mknod(path, kind, int(stat.Rdev)) == nil:
		return copyAccess(path, &stat)
	}
	err := errors.Join(makeMountPoint(path, kind == unix.S_IFDIR),
		unix.Mount(name, path, "", unix.MS_BIND|unix.MS_REC, ""))
	if err != nil || kind != unix.S_IFCHR && kind != unix.S_IFBLK {
		return err
	}
	return Protect(path) // without CAP_MKNOD. It may be the agent's node; the device itself stays writable
}

// copyAccess gives a file the owner and mode of another.
func copyAccess(path string, from *unix.Stat_t) error {
	return errors.Join(os.Chown(path, int(from.Uid), int(from.Gid)), unix.Chmod(path, from.Mode&0o7777))
}

// MountSharedMemory covers /dev/shm with an empty one. A size of 0 bytes means that of the present one.
func MountSharedMemory(size uint64) error {
	const dir = SharedMemoryDir
	var old unix.Statfs_t
	if err := errors.Join(makeMountPoint(dir, true), stopPropagation(dir), unix.Statfs(dir, &old)); err != nil {
		return err
	}
	flags := uintptr(unix.MS_NOSUID | unix.MS_NODEV)
	if size == 0 {
		flags |= uintptr(old.Flags) & unix.MS_NOEXEC
	}
	options := fmt.Sprintf("mode=1777,size=%d", cmp.Or(size, old.Blocks*uint64(old.Bsize)))
	if err := unix.Mount("shm", dir, "tmpfs", flags, options); err != nil {
		return fmt.Errorf("mount %s: %w", dir, err)
	}
	return nil
}
