package volume

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
)

// temporaryFile becomes another file once it is complete.
const temporaryFile = "perigee-new"

// verify checks that the directory has this volume's data, or is empty and may be.
func (v *Volume) verify() (isNew bool, err error) {
	id, err := v.readLine(markerFile)
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case missing && v.Used:
		return false, fmt.Errorf("%w: its disk was wiped or replaced, or is not mounted", ErrLost)
	case missing:
		return true, v.verifyEmpty()
	case err != nil:
		return false, err
	case id != v.ID:
		return false, fmt.Errorf("%w: its disk has the data of volume %q", ErrLost, id)
	}
	return false, v.findData()
}

// CheckErasable returns an error unless dir has the marker of a volume, or nothing to erase. It changes nothing.
func CheckErasable(dir string, attached api.AttachedVolume) error {
	root, err := openRoot(dir)
	if errors.Is(err, ErrLost) && attached.Mount == "" {
		return nil
	} else if err != nil {
		return fmt.Errorf("its disk %w", err)
	}
	defer root.Close()
	v := &Volume{AttachedVolume: attached, root: root}
	id, err := v.readLine(markerFile)
	switch {
	case err == nil && id != v.ID:
		return fmt.Errorf("its disk has the data of volume %q", id)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case v.verifyEmpty() != nil:
		return errors.New("its disk has files, but not its marker " + markerFile)
	case v.Used && v.Mount != "": // the data would survive, and be offered to another job
		return errors.New("its disk was wiped or replaced, or is not mounted")
	}
	return nil
}

func (v *Volume) findData() (err error) {
	v.data, err = v.root.Lstat(api.VolumeData)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !v.data.IsDir() {
		return fmt.Errorf("%w: its subdirectory %s was removed", ErrLost, api.VolumeData)
	}
	return err
}

// verifyEmpty accepts only what a new file system has, and what an interrupted initialize leaves.
func (v *Volume) verifyEmpty() error {
	if err := v.verifyHasOnly(".", "lost+found", lockFile, temporaryFile, api.VolumeData); err != nil {
		return err
	}
	return v.verifyHasOnly(api.VolumeData)
}

func (v *Volume) verifyHasOnly(dir string, allowed ...string) error {
	f, err := v.root.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close()
	names, err := f.Readdirnames(len(allowed) + 1)
	if slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(allowed, name) }) {
		return fmt.Errorf("%w: it is new, but its disk already has other files", ErrLost)
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// initialize creates the directory for the data, and then the marker. Both survive a power failure.
func (v *Volume) initialize() error {
	if err := v.root.Mkdir(api.VolumeData, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if v.Initial != nil {
		if err := v.Initial.Apply(v.root, api.VolumeData); err != nil {
			return err
		}
	}
	if err := errors.Join(v.findData(), v.syncDir()); err != nil {
		return err
	}
	return v.writeLine(markerFile, v.ID)
}

func (v *Volume) readLine(name string) (string, error) {
	f, err := v.root.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, 256))
	line, _, _ := strings.Cut(string(text), "\n")
	return line, err
}

// writeLine replaces a file atomically and durably.
func (v *Volume) writeLine(name, line string) error {
	_ = v.root.Remove(temporaryFile) // usually missing; O_EXCL reports the rest
	f, err := v.root.OpenFile(temporaryFile, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(line + "\n")
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return errors.Join(v.root.Rename(temporaryFile, name), v.syncDir())
}

// updateLine is writeLine for a file that is optional. A full disk must not keep a task from making room.
func (v *Volume) updateLine(name, line string) error {
	if old, _ := v.readLine(name); old == line {
		return nil
	}
	if v.writeLine(name, line) == nil {
		return nil
	}
	_ = v.root.RemoveAll(name) // frees a block; the next write reports any problem
	err := v.writeLine(name, line)
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		log.Printf("volume %s has no room for %s: %v", v.Name, name, err)
		return nil
	}
	return err
}

func (v *Volume) syncDir() error {
	dir, err := v.root.Open(".")
	if err != nil {
		return err
	}
	defer dir.Close()
	return dir.Sync()
}
