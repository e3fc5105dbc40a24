package testenv

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// Exposed replaces the paths of unpacked packages in a text with those of their copies in dir.
func Exposed(dir, text string) string { return strings.ReplaceAll(text, Unpacked("/"), dir) }

// Expose copies unpacked programs with their libraries, and other files, to dir. Root's cache is closed to other users.
func Expose(dir string, programs []string, files ...string) error {
	libraries, err := Libraries(programs...)
	if err != nil {
		return err
	}
	var paths []string
	for _, path := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(programs, libraries, files)))) {
		if _, err := os.Stat(Exposed(dir, path)); err != nil {
			paths = append(paths, "."+InstalledPath(path))
		}
	}
	if len(paths) == 0 {
		return nil
	}
	cp := exec.Command("cp", append([]string{"--recursive", "--dereference", "--parents", "-t", dir}, paths...)...)
	cp.Dir = Unpacked("/")
	if output, err := cp.CombinedOutput(); err != nil {
		return fmt.Errorf("copy %s: %w: %s", programs[0], err, output)
	}
	return nil
}
