package program

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// unusedStdlibDirs are directories of Python's standard library that programs do not need.
var unusedStdlibDirs = []string{
	"test", "tests", "idlelib", "lib2to3", "ensurepip", "pydoc_data", "tkinter", "turtledemo", "config",
}

// PythonImage returns an image with a shell, a few tools, and this machine's Python with the packages in dir.
func PythonImage(t testing.TB, dir string) registrytest.Image {
	t.Helper()
	python := testenv.Program(t, testenv.Python)
	output, err := exec.Command(python, "-c", "import sysconfig; print(sysconfig.get_path('stdlib'))").CombinedOutput()
	if err != nil {
		t.Fatalf("ask %s for its standard library: %v\n%s", python, err, output)
	}
	standard := strings.TrimSpace(string(output))
	image := ImageWithCommands(t, "/bin/sh", "/bin/sleep", "/usr/bin/head", "/usr/bin/tr", "/bin/dd", python)
	copyTree(t, image.Programs, standard, standard)
	addLibraries(t, image.Programs)
	copyTree(t, image.Programs, dir, "/srv")
	image.Env = []string{"PYTHONPATH=/srv"}
	return image
}

// ImageWithCommands returns an image with copies of this machine's programs. It runs as its user app, whose ID is
// appUser.
func ImageWithCommands(t testing.TB, paths ...string) registrytest.Image {
	t.Helper()
	passwd := fmt.Sprintf("root:x:0:0::/:/bin/sh\napp:x:%d:%d::/srv:/bin/sh\n", appUser, appUser)
	// Each test gets its own layer: if Mesos pulls two images with a common layer concurrently, the slower pull can
	// fail.
	image := registrytest.Image{
		Programs: map[string]string{}, Files: map[string]string{"/etc/passwd": passwd, "/etc/test": t.Name()}, User: "app",
	}
	AddCommands(t, &image, paths...)
	return image
}

// AddCommands copies programs of this machine into an image, with their libraries.
func AddCommands(t testing.TB, image *registrytest.Image, paths ...string) {
	t.Helper()
	programs := map[string]string{}
	for _, path := range paths {
		programs[path] = testenv.File(t, path)
	}
	addLibraries(t, programs)
	maps.Copy(image.Programs, programs)
}

// Busybox returns the programs of an image that has only the static /bin/busybox.
func Busybox(t testing.TB) map[string]string {
	t.Helper()
	testenv.File(t, "/usr/share/doc/busybox-static")
	return map[string]string{"/bin/busybox": testenv.File(t, "/bin/busybox")}
}

// appUser is the ID of the user app in images. This machine has no such user.
const appUser = 4321

func copyTree(t testing.TB, programs map[string]string, from, to string) {
	t.Helper()
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		name, _, _ := strings.Cut(d.Name(), "-")
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains(unusedStdlibDirs, name):
			return filepath.SkipDir
		case d.IsDir():
			return nil
		}
		if found, err := os.Stat(path); err != nil || !found.Mode().IsRegular() {
			return err
		}
		programs[to+strings.TrimPrefix(path, from)] = path
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// addLibraries adds the shared libraries that programs need.
func addLibraries(t testing.TB, programs map[string]string) {
	t.Helper()
	args := []string{}
	for name, path := range programs {
		if dir := filepath.Base(filepath.Dir(name)); dir == "bin" || dir == "sbin" || dir == "lib-dynload" {
			args = append(args, path)
		}
	}
	libraries, err := testenv.Libraries(args...)
	testenv.Require(t, err)
	for _, path := range libraries {
		programs[testenv.InstalledPath(path)] = path
	}
}
