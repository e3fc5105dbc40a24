package process

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"syscall"
)

// logDirs are the open directories of a log. They are among the task's own files, so it may delete or replace them.
type logDirs struct {
	files, segments *os.Root
	// isParked means that files is parkingDir.
	isParked bool
	// isInRefuge means that segments is below LogOptions.Refuge.
	isInRefuge bool
}

// parkingDir, below the segments, stands in for a directory of files that the task has removed. If that were created
// again, the task's own mkdir would fail.
const parkingDir = ".parked"

// openDirs opens the directories that the log's paths lead to now.
func (o LogOptions) openDirs() (d logDirs, err error) {
	home := o // of the segments
	isRemoved := o.lacksSegmentsTop()
	if isRemoved && o.Refuge != "" {
		home.Sandbox, err = o.openRefuge()
		if err != nil {
			return d, err
		}
		defer home.Sandbox.Close()
		d.isInRefuge = true
	} else if isRemoved {
		if err := o.recreateSegmentsTop(); err != nil {
			return d, err
		}
	}
	d.segments, err = home.makeDir(o.Segments)
	if err != nil {
		return d, err
	}
	d.files, err = o.openDir(o.Dir)
	if err != nil {
		d.isParked = true
		d.files, err = home.makeDir(path.Join(o.Segments, parkingDir))
	}
	if err != nil {
		d.segments.Close()
	}
	return d, err
}

// openDir opens a directory of the sandbox, unless its path has a link.
func (o LogOptions) openDir(name string) (*os.Root, error) {
	if err := o.checkDir(name); err != nil {
		return nil, err
	}
	if name == "." {
		return o.Sandbox.OpenRoot(name)
	}
	parent, err := o.openDir(path.Dir(name))
	if err != nil {
		return nil, err
	}
	defer parent.Close()
	return openSubdir(parent, path.Base(name))
}

// openSubdir opens an entry of a directory, unless the task has just replaced it with a link or a file.
func openSubdir(parent *os.Root, name string) (*os.Root, error) {
	dir, err := parent.OpenRoot(name + "/.") // without the dot, a named pipe would block
	if err != nil {
		return nil, err
	}
	if opened, err := dir.Stat("."); err != nil || !hasFile(parent, name, opened) {
		dir.Close()
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.ENOTDIR}
	}
	return dir, nil
}

func (o LogOptions) checkDir(name string) error {
	for ; name != "."; name = path.Dir(name) {
		info, err := o.Sandbox.Lstat(name)
		if err != nil {
			return err
		}
		if !info.IsDir() {
			return &fs.PathError{Op: "open", Path: name, Err: syscall.ENOTDIR}
		}
	}
	return nil
}

// makeDir is like openDir, but creates missing directories for the owner.
func (o LogOptions) makeDir(name string) (*os.Root, error) {
	dir, err := o.openDir(name)
	if !errors.Is(err, fs.ErrNotExist) || name == "." {
		return dir, err
	}
	parent, err := o.makeDir(path.Dir(name))
	if err != nil {
		return nil, err
	}
	defer parent.Close()
	if err := parent.Mkdir(path.Base(name), 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	dir, err = o.openDir(name)
	if err == nil && !o.Owner.IsCurrent() {
		_ = dir.Lchown(".", int(o.Owner.UID), int(o.Owner.GID)) // the log does not depend on it
	}
	return dir, err
}

// leadsTo reports whether a path in the sandbox leads to an open directory.
func (o LogOptions) leadsTo(name string, dir *os.Root) bool {
	opened, err := dir.Stat(".")
	return err == nil && hasFile(o.Sandbox, name, opened)
}

func hasFile(dir *os.Root, name string, file fs.FileInfo) bool {
	named, err := dir.Lstat(name)
	return err == nil && os.SameFile(named, file)
}

func (d logDirs) close() {
	d.files.Close()
	d.segments.Close()
}
