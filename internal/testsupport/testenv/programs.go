// Package testenv finds the programs and privileges that tests need, and skips tests on machines that lack them. It
// looks in the cache that scripts/deps fills, and then on the machine. It installs nothing.
package testenv

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// Python is the interpreter of tasks, which may run as another user and with another PATH.
const Python = "/usr/bin/python3"

// ErrMissing is the reason for skipping a test whose program is missing.
var ErrMissing = errors.New("is not installed")

// userCache is read at the start, because tests change HOME. Without one, only the machine's programs are found.
var userCache, _ = os.UserCacheDir()

var (
	binDir     = filepath.Join(userCache, "perigee", "bin")
	debianRoot = filepath.Join(userCache, "perigee", "debian")
)

// LookPath returns the path of a program, which may be a script that sets up its environment. The error wraps
// ErrMissing, or is that of CheckServer.
func LookPath(name string) (string, error) {
	if err := CheckServer(filepath.Base(name)); err != nil {
		return "", err
	}
	for _, candidate := range []string{filepath.Join(binDir, name), name, filepath.Join("/usr/sbin", name)} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s %w", name, ErrMissing)
}

// Program is like LookPath, but skips the test if the program is missing, or if the tier needs only Go.
func Program(t testing.TB, name string) string {
	t.Helper()
	testtier.Require(t, testtier.Test)
	path, err := LookPath(name)
	Require(t, err)
	return path
}

// Command is like exec.Command with LookPath.
func Command(name string, args ...string) *exec.Cmd {
	path, err := LookPath(name)
	return &exec.Cmd{Path: path, Args: append([]string{name}, args...), Err: err}
}

// Path returns an assignment of PATH with which other programs find those in the cache.
func Path() string { return "PATH=" + binDir + ":" + os.Getenv("PATH") }

// Require skips the test if the error is that of a missing program or a higher tier, and fails it for any other.
func Require(t testing.TB, err error) {
	t.Helper()
	if errors.Is(err, ErrMissing) || errors.Is(err, testtier.ErrExcluded) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
}
