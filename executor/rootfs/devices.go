package rootfs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// MountDevices gives a thread that has called Unshare a /dev of its own, without the executor's files. Its devices are
// mounts, which a task cannot replace.
func MountDevices() error {
	entries, err := os.ReadDir("/dev")
	if err = errors.Join(err, unix.Chdir("/dev")); err != nil { // relative paths then lead to the covered one
		return err
	}
	if err := unix.Mount("tmpfs", "/dev", "tmpfs", unix.MS_NOSUID, "mode=755,size=64m"); err != nil {
		return fmt.Errorf("mount /dev: %w", err)
	}
	for _, e := range entries {
		if err := copyDevice(e); err != nil {
			return fmt.Errorf("provide /dev/%s: %w", e.Name(), err)
		}
	}
	const queues = "/dev/mqueue"
	if err := os.Mkdir(queues, 0o755); err != nil {
		return err
	}
	_ = unix.Mount("mqueue", queues, "mqueue", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, "") // optional in kernels
	return unix.Chdir("/")
}

func copyDevice(e fs.DirEntry) error {
	name, path := e.Name(), "/dev/"+e.Name()
	if strings.HasPrefix(name, "perigee") || name == "mqueue" {
		return nil
	}
	if target, err := os.Readlink(name); err == nil {
		return os.Symlink(target, path)
	}
	if err := makeMountPoint(path, e.IsDir()); err != nil {
		return err
	}
	return unix.Mount(name, path, "", unix.MS_BIND|unix.MS_REC, "")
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
