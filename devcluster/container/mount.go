package container

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// setUpFilesystem gives this thread the container's mount namespace and working directory. The thread must be locked,
// and must exit after it has started the command.
func (o launchConfig) setUpFilesystem() error {
	switch {
	case o.Inside != 0:
		if err := joinMountNamespace(o.Inside); err != nil {
			return err
		}
	case o.Root != nil:
		if err := o.mount(); err != nil {
			return err
		}
	case len(o.Mounts) > 0:
		return o.mount()
	default:
		return nil
	}
	return unix.Chdir(o.Directory) // even if the command's user may not enter it
}

// joinMountNamespace moves this thread into the mount namespace of another process.
func joinMountNamespace(pid int) error {
	f, err := os.Open(fmt.Sprintf("/proc/%d/ns/mnt", pid))
	if err != nil {
		return err
	}
	defer f.Close()
	if err := unix.Unshare(unix.CLONE_FS); err != nil { // other threads keep their root and working directory
		return err
	}
	if err := unix.Setns(int(f.Fd()), unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("enter the mount namespace of process %d: %w", pid, err)
	}
	return nil
}

// unshareMounts moves this thread into a new, private mount namespace.
func unshareMounts() error {
	err := unix.Unshare(unix.CLONE_NEWNS)
	if err == nil {
		err = unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "")
	}
	if err != nil {
		return fmt.Errorf("create mount namespace: %w", err)
	}
	return nil
}

// mount creates the container's mount namespace and mounts. They disappear with its last process.
func (o launchConfig) mount() error {
	if err := unshareMounts(); err != nil {
		return err
	}
	defer unix.Umask(unix.Umask(0o022)) // affects only this thread, which has unshared its file system attributes
	mounts := o.Mounts
	if o.Root != nil {
		mounts = append(o.Root.mounts(o.Sandbox), mounts...)
	}
	// Sources are host paths, and targets are paths in the container. So all sources are opened first.
	sources := make([]source, len(mounts))
	for i, m := range mounts {
		var err error
		if sources[i], err = o.openSource(m, i); err != nil {
			return fmt.Errorf("mount %s at %s: %w", m.Source, m.Target, err)
		}
		defer unix.Close(sources[i].fd)
	}
	if o.Root != nil {
		dir, err := mountOverlay(o.Root.Layers, filepath.Join(o.StateDir, "root"))
		if err != nil {
			return err
		}
		if err := pivotRoot(dir); err != nil {
			return fmt.Errorf("enter the image: %w", err)
		}
	}
	for _, s := range sources {
		if err := s.attach(o.Root != nil); err != nil {
			return fmt.Errorf("mount %s at %s: %w", s.Source, s.Target, err)
		}
	}
	if o.Root == nil {
		return nil
	}
	if err := protectPaths(); err != nil {
		return err
	}
	return os.MkdirAll(o.Directory, 0o755) // like Docker, for images that name a directory without having it
}

// source is an open source of a mount.
type source struct {
	Mount
	fd  int
	dir bool
}

func (o launchConfig) openSource(m Mount, n int) (s source, err error) {
	s.Mount = m
	if m.Layers != nil {
		m.Source, err = mountOverlay(m.Layers, filepath.Join(o.StateDir, "volume"+strconv.Itoa(n)))
		if err != nil {
			return s, err
		}
	}
	fi, err := os.Stat(m.Source)
	if err != nil {
		return s, err
	}
	s.dir = fi.IsDir()
	s.fd, err = unix.OpenTree(unix.AT_FDCWD, m.Source, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_RECURSIVE)
	return s, err
}

// attach mounts the source. If create is set, it first creates the mount point.
func (s source) attach(create bool) error {
	if create {
		if err := ensureMountPoint(s.Target, s.dir); err != nil {
			return err
		}
	}
	if err := unix.MoveMount(s.fd, "", unix.AT_FDCWD, s.Target,
		unix.MOVE_MOUNT_F_EMPTY_PATH|unix.MOVE_MOUNT_T_SYMLINKS); err != nil {
		return err
	}
	if !s.ReadOnly {
		return nil
	}
	return unix.Mount("", s.Target, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, "")
}

// ensureMountPoint creates a mount point unless it exists. For a file, it replaces a symlink, which may be dangling.
func ensureMountPoint(path string, dir bool) error {
	if dir {
		return os.MkdirAll(path, 0o755)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if fi, err := os.Lstat(path); err == nil && fi.Mode()&os.ModeSymlink == 0 {
		return nil
	} else if err == nil {
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return os.WriteFile(path, nil, 0o644)
}
