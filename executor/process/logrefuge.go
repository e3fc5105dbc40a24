package process

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"
)

// A task that has removed the segments' directory may rely on its absence: `git clone URL .` needs an empty directory,
// and builds check that their tree is clean. So the segments continue in LogOptions.Refuge. Without one, they return
// to the sandbox only once it has other files, and hide from Git.

// GitIgnoreFile hides a directory of segments that was created again from Git.
const GitIgnoreFile = ".gitignore"

// segmentsTop returns the entry of the sandbox that has the segments of all processes.
func (o LogOptions) segmentsTop() string {
	top, _, _ := strings.Cut(o.Segments, "/")
	return top
}

func (o LogOptions) lacksSegmentsTop() bool {
	_, err := o.Sandbox.Lstat(o.segmentsTop())
	return errors.Is(err, fs.ErrNotExist)
}

// openRefuge creates and opens the Refuge, which only the executor and the agent may enter.
func (o LogOptions) openRefuge() (*os.Root, error) {
	if err := os.Mkdir(o.Refuge, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	return os.OpenRoot(o.Refuge)
}

// recreateSegmentsTop creates the removed directory in the sandbox again.
func (o LogOptions) recreateSegmentsTop() error {
	dir, err := o.makeDir(o.segmentsTop())
	if err != nil {
		return err
	}
	defer dir.Close()
	if file, err := dir.OpenFile(GitIgnoreFile, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644); err == nil {
		_, _ = file.WriteString("*\n") // the log does not depend on it
		file.Close()
	}
	return nil
}

// mustStayEmpty reports whether a repair would put the first file into a sandbox that the task has emptied.
func (o LogOptions) mustStayEmpty() bool {
	if o.Refuge != "" {
		return false
	}
	dir, err := o.Sandbox.Open(".")
	if err != nil {
		return false
	}
	defer dir.Close()
	_, err = dir.Readdirnames(1)
	return errors.Is(err, io.EOF)
}
