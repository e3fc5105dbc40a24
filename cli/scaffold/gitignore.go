package scaffold

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// ignoredFiles returns the paths below dir that Git ignores. A directory's own .gitignore files also count outside of a
// repository, and if the repository ignores all of it, as it does build results.
func ignoredFiles(ctx context.Context, dir string) (map[string]bool, error) {
	git := func(args ...string) ([]byte, error) {
		return exec.CommandContext(ctx, "git", append([]string{"-C", dir}, args...)...).Output()
	}
	args := []string{"ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory"}
	var exit *exec.ExitError
	switch _, err := git("check-ignore", "-q", "."); {
	case errors.Is(err, exec.ErrNotFound):
		if _, err := os.Stat(filepath.Join(dir, ".gitignore")); err == nil {
			return nil, errors.New("reading .gitignore needs git: install it")
		}
		return nil, nil
	case !errors.As(err, &exit) || exit.ExitCode() != 1:
		empty, err := os.MkdirTemp("", "perigee-init-")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(empty)
		_, _ = git("init", "--bare", empty) // ls-files reports a failure
		args = append([]string{"--git-dir", empty, "--work-tree", "."}, args...)
	}
	out, err := git(args...)
	if err != nil {
		return nil, fmt.Errorf("list the ignored files of %s with git: %w", dir, err)
	}
	ignored := map[string]bool{}
	for name := range strings.SplitSeq(string(out), "\x00") {
		ignored[strings.TrimSuffix(name, "/")] = true
	}
	return ignored, nil
}
