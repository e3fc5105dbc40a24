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
	"github.com/perigee-sched/perigee/internal/lazyregexp"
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
// have paths that are relative to that, unless its command names a file in / and none in the sandbox.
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
	words := strings.Fields(strings.Join(program.argv(image, c.Env), " "))
	_ = c.Container.Do(func() error { // if it has ended, so does the start
		if !t.usesSandbox(slices.Concat(words, c.Env)) ||
			slices.ContainsFunc(words, isInRoot) && !slices.ContainsFunc(words, isInSandbox) {
			c.Dir = "/"
		}
		return nil
	})
}

// relativeSecret matches the beginning of a secret file's path from the sandbox.
var relativeSecret = lazyregexp.New(`(^|[^\w./-])(\./)?` + secretsLink + `/`)

// usesSandbox reports whether the job has files in the sandbox that a program with these arguments and variables may
// use.
func (t *task) usesSandbox(texts []string) bool {
	spec := &t.definition.Spec
	for name, file := range spec.Files {
		if !filepath.IsAbs(name) {
			return true
		}
		texts = append(texts, file.Content)
	}
	return len(spec.Artifacts)+len(spec.Outputs)+len(spec.Setup)+len(spec.Sidecars)+len(spec.After) > 0 ||
		t.secretsDir != "" && slices.ContainsFunc(texts, relativeSecret().MatchString)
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
