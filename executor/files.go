package executor

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// Files are written while no process of the job runs in the container, so links cannot change meanwhile.

// writeFiles writes the job's files, and those for name resolution.
func (t *task) writeFiles() error {
	spec := &t.definition.Spec
	for _, name := range slices.Sorted(maps.Keys(spec.Files)) {
		err := t.writeFile(name)
		if errors.Is(err, fs.ErrPermission) && os.Getuid() != 0 {
			err = fmt.Errorf("%w: this path %w", err, errNeedsRoot)
		}
		if err != nil {
			return fmt.Errorf("file %s: %w", name, err)
		}
	}
	return t.coverNameFiles(spec.Files)
}

// coverNameFiles gives the calling thread's image its own files for name resolution, except for those among written.
func (t *task) coverNameFiles(written map[string]api.ConfigFile) error {
	for name, text := range t.nameFiles {
		text = rootfs.ApplyNames(name, text, &t.definition.Spec, t.container.address)
		if _, ok := written[name]; ok || len(text) == 0 {
			continue
		}
		path, err := rootfs.Resolve(name)
		if err == nil {
			err = rootfs.File{Content: text, Mode: 0o644}.Cover(path)
		}
		if err != nil {
			return fmt.Errorf("write %s: %w", name, err)
		}
	}
	return nil
}

func (t *task) writeFile(name string) error {
	spec := &t.definition.Spec
	file := spec.Files[name]
	owner, err := lookupOwner(file.Owner, t.user)
	if err != nil {
		return err
	}
	f := rootfs.File{Mode: file.Perm(), Owner: owner, DirOwner: t.user}
	if t.secretsDir != "" && strings.HasPrefix(name+"/", secretsLink+"/") {
		return errors.New(secretsLink + " has the task's secret files: choose another path")
	}
	if file.Endpoints != nil {
		return t.writeEndpointFile(name, f)
	}
	f.Content = rootfs.ApplyNames(name, file.Render(t.templateValues(t.secretsDir)), spec, t.container.address)
	if !t.isImagePath(name) {
		return f.Write(t.root, name)
	}
	return t.writeImageFile(name, f)
}

func (t *task) isImagePath(name string) bool {
	return filepath.IsAbs(name) && t.definition.Image != nil
}

// writeEndpointFile writes a file with its first endpoints, and prepares to replace it.
func (t *task) writeEndpointFile(name string, f rootfs.File) (err error) {
	file := t.endpointFiles.byPath[name]
	f.Content = file.takeContent()
	if !t.isImagePath(name) {
		if err := f.Write(t.root, name); err != nil {
			return err
		}
		file.place, err = f.KeepReplaceable(t.root, name)
		return err
	}
	if err := t.writeImageFile(name, f); err != nil {
		return err
	}
	path := t.imageFiles[name]
	if isMounted, err := rootfs.IsMountPoint(path); err != nil || isMounted {
		return cmp.Or(err, errors.New("it is a mount of the container, which cannot be replaced: choose another path"))
	}
	if t.definition.Spec.ReadOnlyRoot {
		file.place, err = f.KeepReplaceableInReadOnly(path)
		return err
	}
	root, err := os.OpenRoot("/")
	if err != nil {
		return err
	}
	defer root.Close()
	file.place, err = f.KeepReplaceable(root, path[1:])
	return err
}

func (t *task) writeImageFile(name string, f rootfs.File) error {
	path, err := t.locateImageFile(name)
	if err != nil {
		return err
	}
	for other, taken := range t.imageFiles {
		if taken == path {
			return fmt.Errorf("a link in the image makes it the same file as %s: remove one of them", other)
		}
	}
	t.imageFiles[name] = path
	if mounted, err := rootfs.IsMountPoint(path); err != nil {
		return err
	} else if mounted {
		return f.Cover(path)
	}
	root, err := os.OpenRoot("/")
	if err != nil {
		return err
	}
	defer root.Close()
	return f.Write(root, path[1:])
}

// hasDisplacedFiles reports whether the task has left a link or a directory that would keep the next run's files from
// their places in the image.
func (t *task) hasDisplacedFiles() (displaced bool) {
	err := t.thread.Do(func() error {
		for name, before := range t.imageFiles {
			now, err := t.locateImageFile(name)
			displaced = displaced || err != nil || now != before
		}
		return nil
	})
	return displaced || err != nil
}

func (t *task) locateImageFile(name string) (string, error) {
	return rootfs.LocateFile(name, append([]string{"/"}, t.scratchPaths...))
}
