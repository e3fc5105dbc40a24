package rootfs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// UnshareMounts gives the calling thread, which must be locked, a mount namespace of its own. Later mounts of the
// agent appear there, but not the other way around.
func UnshareMounts() error { return unshare(unix.CLONE_NEWNS) }

// These errors depend on the task: others may get an overlay on the same agent.
var (
	ErrNoClone       = errors.New("an overlay in an image needs Linux 5.2 and Docker 20.10")
	ErrTooManyLayers = errors.New("the job has too many artifacts for an overlay")
)

// SandboxOverlay is an overlay that shows further files in a sandbox, which is its upper layer.
type SandboxOverlay struct {
	Sandbox string
	Work    string   // a directory for root only, on the sandbox's mount but outside of it
	Bypass  []string // directories of the sandbox that are mounted directly, on top of the overlay
	// Volatile turns fsync off, so that unmounting need not sync the sandboxes' whole disk.
	Volatile bool
}

// Merged returns the path at which Mount mounts the overlay.
func (o SandboxOverlay) Merged() string { return filepath.Join(o.Work, "merged") }

// Prepare creates the work directory.
func (o SandboxOverlay) Prepare() error {
	if err := os.Mkdir(o.Work, 0o700); err != nil {
		return err
	}
	if err := CheckOverlaySupport(o.Work); err != nil {
		return err
	}
	// Without these attributes, Linux would only log that directories cannot be renamed.
	if err := unix.Setxattr(o.Work, "trusted.perigee", []byte("1"), 0); err != nil {
		return fmt.Errorf("the file system of sandboxes has no trusted extended attributes: %w", err)
	}
	return errors.Join(copyProjectID(o.Work, o.Sandbox), os.Mkdir(o.Work+"/work", 0o700), os.Mkdir(o.Merged(), 0o700))
}

// Mount mounts the overlay in the calling thread's namespace, with lower directories from the bottom up.
func (o SandboxOverlay) Mount(lower []string) (err error) {
	var paths []string // of descriptors, which are short and need no escaping
	for _, dir := range append([]string{o.Sandbox, o.Work + "/work"}, lower...) {
		file, err := os.Open(dir)
		if err != nil {
			return err
		}
		defer file.Close()
		paths = append(paths, pathOf(file))
	}
	layers := paths[2]
	for _, path := range paths[3:] {
		layers = path + ":" + layers
	}
	// With metacopy, the agent would serve files that lack their content.
	options := fmt.Sprintf("upperdir=%s,workdir=%s,lowerdir=%s,redirect_dir=on,metacopy=off,xino=auto",
		paths[0], paths[1], layers)
	if len(options) > 4000 { // Linux would cut them off
		return ErrTooManyLayers
	}
	var stat unix.Statfs_t
	if err := unix.Statfs(o.Sandbox, &stat); err != nil {
		return err
	}
	variants := []string{",index=on", ",index=off"} // with index, hard links stay linked when the task writes to one
	if o.Volatile {
		variants = append([]string{",index=on,volatile"}, variants...) // needs Linux 5.10
	}
	for _, more := range variants {
		err = unix.Mount("overlay", o.Merged(), "overlay", restrictions(&stat), options+more)
		if !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.EBUSY) {
			break
		}
	}
	if err == nil && unix.Statfs(o.Merged(), &stat) == nil && stat.Flags&unix.ST_RDONLY != 0 {
		err = errors.Join(unix.EROFS, o.Unmount())
	}
	if err != nil {
		return fmt.Errorf("mount an overlay, which needs sandboxes on a local file system: %w", err)
	}
	for _, dir := range o.Bypass {
		err := unix.Mount(filepath.Join(o.Sandbox, dir), filepath.Join(o.Merged(), dir), "", unix.MS_BIND, "")
		if err != nil {
			return errors.Join(fmt.Errorf("mount %s on an overlay: %w", dir, err), o.Unmount())
		}
	}
	return nil
}

// Unmount undoes Mount.
func (o SandboxOverlay) Unmount() error { return unix.Unmount(o.Merged(), unix.MNT_DETACH) }

// Cover moves the overlay on top of the sandbox. The mounts in the sandbox stay at their paths.
func (o SandboxOverlay) Cover() error {
	sandbox, err := filepath.EvalSymlinks(o.Sandbox)
	if err != nil {
		return err
	}
	points, err := outermostMounts(sandbox)
	for _, point := range points {
		target := o.Merged() + strings.TrimPrefix(point, sandbox)
		err = errors.Join(err, unix.Mount(point, target, "", unix.MS_BIND|unix.MS_REC, ""))
	}
	if err == nil {
		err = unix.Mount(o.Merged(), sandbox, "", unix.MS_MOVE, "")
	}
	if err != nil {
		return fmt.Errorf("mount an overlay on the sandbox: %w", err)
	}
	return nil
}

// copyProjectID puts a new directory into the same XFS project as another. Mesos's isolator disk/xfs gives each sandbox
// its own, and an overlay could not move files between two projects.
func copyProjectID(dir, like string) error {
	const ( // from linux/fs.h
		get     = 0x801c581f // FS_IOC_FSGETXATTR
		set     = 0x401c5820 // FS_IOC_FSSETXATTR
		inherit = 0x200      // FS_XFLAG_PROJINHERIT
	)
	type fsxattr struct {
		flags, _, _, project uint32
		_                    [12]byte
	}
	ioctl := func(path string, request uintptr, attr *fsxattr) error {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, file.Fd(), request, uintptr(unsafe.Pointer(attr))); errno != 0 {
			return fmt.Errorf("copy the sandbox's project ID: %w", errno)
		}
		return nil
	}
	var attr fsxattr
	if ioctl(like, get, &attr) != nil || attr.project == 0 { // it has no projects
		return nil
	}
	return ioctl(dir, set, &fsxattr{flags: inherit, project: attr.project})
}

// CloneMount returns a copy of the mounts at path, which AttachMount can add to another namespace.
func CloneMount(path string) (*os.File, error) {
	fd, err := unix.OpenTree(unix.AT_FDCWD, path, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_RECURSIVE)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoClone, err)
	}
	return os.NewFile(uintptr(fd), path), nil
}

// AttachMount mounts a clone at a temporary path in the calling thread's image, until detach is called.
func AttachMount(clone *os.File) (path string, detach func() error, err error) {
	if path, err = os.MkdirTemp(stagingDir, "perigee-sandbox-"); err != nil {
		return "", nil, err
	}
	if err := unix.MoveMount(int(clone.Fd()), "", unix.AT_FDCWD, path, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
		return "", nil, errors.Join(fmt.Errorf("mount the sandbox: %w", err), os.Remove(path))
	}
	return path, func() error { return errors.Join(unix.Unmount(path, unix.MNT_DETACH), os.Remove(path)) }, nil
}

// KeepMount gives the calling thread a mount namespace in which a mount outlasts Hide, at the returned path. An
// overlay accepts no layers from a hidden mount.
func KeepMount(mount string) (string, error) {
	if err := UnshareMounts(); err != nil {
		return "", err
	}
	return stagingDir, unix.Mount(mount, stagingDir, "", unix.MS_BIND, "")
}
