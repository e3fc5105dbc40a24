package rootfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/process"
)

// File is a file to put into a task.
type File struct {
	Content []byte
	Mode    fs.FileMode
	Owner   process.User
	// DirOwner gets the directories that are created for it. Other files may be in those too.
	DirOwner process.User
}

// Write creates the file below root. It replaces a file or link with that name instead of writing through it.
func (f File) Write(root *os.Root, name string) error {
	if err := MakeDir(root, filepath.Dir(name), f.DirOwner); err != nil {
		return err
	}
	if info, err := root.Lstat(name); err == nil && info.IsDir() {
		return fmt.Errorf("%s is a directory: write the path of a file in it", name)
	}
	if err := root.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	out, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	return f.fill(out)
}

// MakeDir creates a directory below root with its parents, and gives the new ones to owner.
func MakeDir(root *os.Root, dir string, owner process.User) error {
	if _, err := root.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == "." {
		return err
	}
	if err := MakeDir(root, filepath.Dir(dir), owner); err != nil {
		return err
	}
	if err := root.Mkdir(dir, 0o755); err != nil || owner.IsCurrent() {
		return err
	}
	return root.Lchown(dir, int(owner.UID), int(owner.GID))
}

// fill writes and closes a new file.
func (f File) fill(out *os.File) error {
	_, err := out.Write(f.Content)
	if err == nil && os.Getuid() == 0 {
		err = out.Chown(int(f.Owner.UID), int(f.Owner.GID))
	}
	return errors.Join(err, out.Chmod(f.Mode), out.Close())
}

// Cover mounts the file over the one at a resolved path, which stays unchanged: it may be the agent's own.
func (f File) Cover(path string) error {
	if err := makeMountPoint(path, false); err != nil {
		return err
	}
	out, err := os.CreateTemp(stagingDir, "perigee-file-")
	if err != nil {
		return err
	}
	defer os.Remove(out.Name()) // the mount keeps it
	if err := errors.Join(f.fill(out), stopPropagation(path)); err != nil {
		return err
	}
	err = unix.Mount(out.Name(), path, "", unix.MS_BIND, "")
	if errors.Is(err, unix.ENOENT) && unix.Unmount(path, unix.MNT_DETACH) == nil { // the mounted file was deleted
		return f.Cover(path)
	}
	if err != nil {
		return fmt.Errorf("mount %s: %w", path, err)
	}
	return nil
}
