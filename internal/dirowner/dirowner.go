// Package dirowner creates files that the owner of their directory can use.
//
// The scheduler's files are private, so its user could not open one that an operator's command created as root. Root
// therefore gives each file that it creates to the directory's owner. Existing files keep their owner.
package dirowner

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// OpenFile is like os.OpenFile.
func OpenFile(path string, flag int, perm fs.FileMode) (*os.File, error) {
	if flag&os.O_CREATE == 0 || os.Geteuid() != 0 {
		return os.OpenFile(path, flag, perm)
	}
	if f, err := create(path, flag, perm); err == nil {
		return f, nil
	}
	return os.OpenFile(path, flag, perm) // opens an existing file, or names the whole path in its error
}

// create makes a new file. It holds the directory open, so that the owner cannot replace it by a link meanwhile.
func create(path string, flag int, perm fs.FileMode) (*os.File, error) {
	dir, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	f, err := dir.OpenFile(filepath.Base(path), flag|os.O_EXCL, perm)
	if err != nil {
		return nil, err
	}
	giveToOwner(dir, f)
	return f, nil
}

// MkdirAll is like os.MkdirAll.
func MkdirAll(path string, perm fs.FileMode) error {
	path = filepath.Clean(path)
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) || os.Geteuid() != 0 {
		return os.MkdirAll(path, perm)
	}
	if err := MkdirAll(filepath.Dir(path), perm); err != nil {
		return err
	}
	parent, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer parent.Close()
	if parent.Mkdir(filepath.Base(path), perm) != nil {
		return os.MkdirAll(path, perm) // accepts one that another process has just made
	}
	dir, err := parent.OpenFile(filepath.Base(path), os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	giveToOwner(parent, dir)
	return dir.Close()
}

// giveToOwner ignores errors, since some file systems, such as NFS, do not let root change owners.
func giveToOwner(dir *os.Root, f *os.File) {
	info, err := dir.Stat(".")
	if err != nil {
		return
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); ok && owner.Uid != 0 {
		_ = f.Chown(int(owner.Uid), int(owner.Gid))
	}
}
