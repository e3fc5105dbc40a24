package testenv

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Unpacked returns where scripts/deps unpacks a file of a Debian package.
func Unpacked(path string) string { return filepath.Join(debianRoot, path) }

// InstalledPath is the inverse of Unpacked. It returns the machine's own paths unchanged.
func InstalledPath(path string) string { return strings.TrimPrefix(path, debianRoot) }

// FindFile returns the last file of a Debian package that matches a pattern. The error is as for LookPath.
func FindFile(pattern string) (string, error) {
	if err := CheckServer(pattern); err != nil {
		return "", err
	}
	return findFile(pattern, debianRoot, "/")
}

func findFile(pattern, unpacked string, more ...string) (string, error) {
	for _, root := range append([]string{unpacked, unpacked + "/usr"}, more...) { // Debian 13 has moved /bin below /usr
		if found, _ := fs.Glob(os.DirFS(root), strings.TrimPrefix(pattern, "/")); len(found) > 0 {
			return filepath.Join(root, found[len(found)-1]), nil
		}
	}
	return "", fmt.Errorf("%s %w", pattern, ErrMissing)
}

// File is like FindFile, but skips the test if the file is missing.
func File(t testing.TB, pattern string) string {
	t.Helper()
	path, err := FindFile(pattern)
	Require(t, err)
	return path
}

// ImageFile is like File, for the packages that scripts/deps unpacks only for the container images of tier All.
func ImageFile(t testing.TB, pattern string) string {
	t.Helper()
	path, err := findFile(pattern, debianRoot+"-images")
	Require(t, err)
	return path
}

// LibraryPath returns the assignment of LD_LIBRARY_PATH that unpacked programs need.
func LibraryPath() string {
	dirs, _ := os.ReadFile(Unpacked("library-path")) // missing if nothing is unpacked
	return "LD_LIBRARY_PATH=" + string(dirs)
}

// PythonPath returns the assignment of PYTHONPATH for unpacked modules.
func PythonPath() string { return "PYTHONPATH=" + Unpacked("/usr/lib/python3/dist-packages") }

// Libraries returns the paths of the shared libraries that programs need.
func Libraries(programs ...string) ([]string, error) {
	ldd := exec.Command("ldd", programs...)
	ldd.Env = append(os.Environ(), LibraryPath())
	output, err := ldd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("ldd: %w\n%s", err, output)
	}
	var paths []string
	for line := range strings.Lines(string(output)) {
		path, _, isLibrary := strings.Cut(line, " (0x")
		if start := strings.Index(path, "/"); isLibrary && start >= 0 {
			paths = append(paths, path[start:])
		}
	}
	return paths, nil
}
