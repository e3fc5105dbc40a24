package rootfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Replaceable is a file that is replaced while its task runs. It holds the directory open: the task could turn a path
// into a link to a directory in which only root may write.
type Replaceable struct {
	file File // without content
	dir  *os.Root
	name string
}

// KeepReplaceable prepares to replace a file that Write has created below root.
func (f File) KeepReplaceable(root *os.Root, name string) (*Replaceable, error) {
	dir, err := root.OpenRoot(filepath.Dir(name))
	if err != nil {
		return nil, err
	}
	f.Content = nil
	return &Replaceable{file: f, dir: dir, name: filepath.Base(name)}, nil
}

// KeepReplaceableInReadOnly is KeepReplaceable for a resolved path in an image that is about to become read-only. It
// opens the directory through a mount of its own, which it detaches, so that the task cannot write there.
func (f File) KeepReplaceableInReadOnly(path string) (*Replaceable, error) {
	staging, err := os.MkdirTemp(stagingDir, "perigee-dir-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(staging)
	if err := unix.Mount(filepath.Dir(path), staging, "", unix.MS_BIND, ""); err != nil {
		return nil, fmt.Errorf("mount %s: %w", filepath.Dir(path), err)
	}
	dir, err := os.OpenRoot(staging)
	if err := errors.Join(err, unix.Unmount(staging, unix.MNT_DETACH)); err != nil {
		return nil, err
	}
	f.Content = nil
	return &Replaceable{file: f, dir: dir, name: filepath.Base(path)}, nil
}

// Replace gives the file new content, so that a reader finds either all of it or the old one. The temporary file is
// hidden and has another extension, for programs that read a whole directory.
func (r *Replaceable) Replace(content []byte) error {
	const temporary = ".perigee-new"
	if err := r.dir.Remove(temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	out, err := r.dir.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	f := r.file
	f.Content = content
	if err = f.fill(out); err == nil {
		err = r.dir.Rename(temporary, r.name)
	}
	if err != nil {
		_ = r.dir.Remove(temporary) // or the next attempt does
	}
	return err
}

// Close releases the directory.
func (r *Replaceable) Close() { _ = r.dir.Close() } // nothing was written to it
