package executor

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// workDir returns the working directory of the task's processes; but see chooseDir.
func (t *task) workDir() string {
	switch dir, image := t.definition.Spec.Workdir, t.definition.Image; {
	case filepath.IsAbs(dir):
		return dir
	case image != nil && dir == api.WorkdirImage:
		return cmp.Or(image.Directory, "/")
	case image != nil && dir == "":
		return cmp.Or(image.Directory, t.sandbox())
	default:
		return filepath.Join(t.sandbox(), dir)
	}
}

// chooseDir starts a program in / if its image has no WORKDIR, as Docker does. It stays in the sandbox if the job may
// have paths that are relative to that, unless the program itself is named relative to /. The job's arguments never
// decide, since they may differ for each run.
func (t *task) chooseDir(c *process.Command, image *api.ImageConfig, program invocation) {
	if image.Directory != "" || program.line != "" {
		return
	}
	isInSandbox := func(word string) bool {
		_, err := t.root.Lstat(word)
		return err == nil
	}
	isInRoot := func(word string) bool {
		info, err := os.Stat("/" + word)
		return filepath.IsLocal(word) && err == nil && !info.IsDir()
	}
	words := program.programWords(image)
	_ = c.Container.Do(func() error { // if it has ended, so does the start
		if !t.usesSandbox() || slices.ContainsFunc(words, isInRoot) && !slices.ContainsFunc(words, isInSandbox) {
			c.Dir = "/"
		}
		return nil
	})
}

// programWords returns the words that may be paths of the program: the first one, and those that the image itself adds,
// such as the script for an interpreter.
func (i invocation) programWords(image *api.ImageConfig) []string {
	argv, own := image.Argv(i.args), 1
	switch {
	case len(i.entrypoint) > 0:
		argv = i.entrypoint
	case len(argv) > len(i.args):
		own = len(argv) - len(i.args)
	}
	words := strings.Fields(strings.Join(argv[:min(own, len(argv))], " "))
	if len(words) > 0 && !strings.Contains(words[0], "/") { // it is found in PATH
		return words[1:]
	}
	return words
}

// usesSandbox reports whether the job has files in the sandbox.
func (t *task) usesSandbox() bool {
	spec := &t.definition.Spec
	for name := range spec.Files {
		if !filepath.IsAbs(name) {
			return true
		}
	}
	return len(spec.Artifacts)+len(spec.Outputs)+len(spec.Setup)+len(spec.Sidecars)+len(spec.After) > 0 ||
		t.secretsDir != ""
}

// makeWorkDir creates a missing working directory in the sandbox, or in the calling thread's image.
func (t *task) makeWorkDir(dir string, owner process.User, inImage bool) error {
	_, err := os.Stat(dir)
	switch relative, inSandbox := strings.CutPrefix(dir, t.sandbox()+"/"); {
	case !errors.Is(err, os.ErrNotExist):
	case inSandbox:
		err = rootfs.MakeDir(t.root, relative, owner)
	case inImage:
		dir, err = rootfs.Resolve(dir)
		if err == nil {
			err = errors.Join(os.MkdirAll(dir, 0o755), os.Lchown(dir, int(owner.UID), int(owner.GID)))
		}
	}
	if err != nil {
		return fmt.Errorf("working directory: %w", err)
	}
	return nil
}
