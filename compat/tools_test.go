package main

import (
	"compress/gzip"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// breakingAPIChanges returns the breaking changes in the current OpenAPI description since the release.
func breakingAPIChanges(t *testing.T, kind string, current []byte) []string {
	t.Helper()
	path := filepath.Join(t.TempDir(), kind+".json")
	require.NoError(t, os.WriteFile(path, current, 0o600))
	return runTool(t, "breaking", filepath.Join(releaseDir(t), kind+".json"), path)
}

// breakingGoChanges returns the breaking changes in a Go package since the release.
func breakingGoChanges(t *testing.T, name, path string) []string {
	t.Helper()
	zipped, err := os.Open(filepath.Join(releaseDir(t), name+".export.gz"))
	require.NoError(t, err)
	defer zipped.Close()
	unzipped, err := gzip.NewReader(zipped)
	require.NoError(t, err)
	export, err := io.ReadAll(unzipped)
	require.NoError(t, err)
	old := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(old, export, 0o600))
	return runTool(t, "apidiff", "-incompatible", old, path)
}

// building lets one go command at a time write a tool to the build cache. A second one would open the same file for
// writing, and executing it meanwhile fails with "text file busy".
var building sync.Mutex

// runTool runs a tool from tools/go.mod and returns the lines of its output.
func runTool(t *testing.T, name string, args ...string) []string {
	t.Helper()
	testtier.Require(t, testtier.Integration) // the tools take minutes to compile
	run := func(program string, args ...string) []string {
		cmd := exec.Command(program, args...)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-trimpath") // like scripts/lint, to share its cache
		var failed strings.Builder
		cmd.Stderr = &failed
		out, err := cmd.Output()
		require.NoError(t, err, failed.String())
		return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' })
	}
	program := func() string {
		building.Lock()
		defer building.Unlock()
		return run("go", "-C", "tools", "tool", "-n", name)[0]
	}()
	return run(program, args...)
}
