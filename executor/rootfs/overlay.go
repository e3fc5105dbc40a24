package rootfs

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// Unshare gives the calling thread, which must be locked, mount, IPC and UTS namespaces of its own.
func Unshare() error { return unshare(unix.CLONE_NEWNS | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS) }

func unshare(flags int) error {
	err := unix.Unshare(flags)
	if err == nil {
		err = unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, "")
	}
	if err != nil {
		return fmt.Errorf("create namespaces, which needs CAP_SYS_ADMIN: %w", err)
	}
	return nil
}

// ShareMounts lets the processes that the thread starts see each other's later mounts, such as those of FUSE. Each has
// its own mount namespace, for its /proc.
func ShareMounts() error { return unix.Mount("", "/", "", unix.MS_REC|unix.MS_SHARED, "") }

// MountOverlay covers the root of a thread that has called Unshare, so that all changes go to the new directory layer.
// Other mounts stay at their paths.
//
// Docker's seccomp filter denies pivot_root. A mount on top of the namespace's root is as tight: no path leads below it.
func MountOverlay(layer string) error {
	points, err := outermostMounts("")
	if err = errors.Join(err, enterNewLayer(layer)); err != nil {
		return err
	}
	// With xino, files have the device number of their directory, as du -x expects. With volatile (Linux 5.10),
	// unmounting need not sync the agent's whole disk for files that are deleted next. With redirect_dir (not in a user
	// namespace), the image's directories can be renamed.
	const options = "lowerdir=/,upperdir=upper,workdir=work,index=off,xino=on"
	for _, more := range []string{",volatile,redirect_dir=on", ",volatile", ",redirect_dir=on", ""} {
		err = unix.Mount("overlay", "/", "overlay", 0, options+more)
		if !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.EPERM) {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("mount an overlay: %w", err)
	}
	const overlay = "/.." // the thread's root is still the covered one, but this step follows the mount
	for _, point := range points {
		if err := unix.Mount(point, overlay+point, "", unix.MS_MOVE, ""); err != nil {
			return fmt.Errorf("move %s to the overlay: %w", point, err)
		}
	}
	return errors.Join(unix.Chroot(overlay), unix.Chdir("/"))
}

// enterNewLayer creates the directories for an overlay, and changes to their parent.
func enterNewLayer(layer string) error {
	var root unix.Stat_t
	if err := errors.Join(unix.Stat("/", &root), os.Mkdir(layer, 0o700), unix.Chdir(layer)); err != nil {
		return err
	}
	return errors.Join(os.Mkdir("work", 0o700), os.Mkdir("upper", 0o700), copyAccess("upper", &root))
}

// Has32BitPrograms reports whether the image has a loader of 32-bit glibc. Without support for large files, its
// programs get EOVERFLOW for the inode numbers of MountOverlay.
func Has32BitPrograms() bool {
	return slices.ContainsFunc([]string{"/lib/ld-linux.so.2", "/lib/ld-linux.so.3", "/lib/ld-linux-armhf.so.3"}, exists)
}
