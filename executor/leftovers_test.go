package executor_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// remainingFiles lists the files below a directory, except logs.
func remainingFiles(t *testing.T, dir string) (names []string) {
	t.Helper()
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && strings.TrimPrefix(filepath.Dir(name), ".") != "logs" {
			names = append(names, name)
		}
		return err
	}))
	slices.Sort(names)
	return names
}

// tarball returns a .tar.gz with files by name.
func tarball(t *testing.T, files map[string]string) []byte {
	t.Helper()
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	w := tar.NewWriter(z)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		require.NoError(t,
			w.WriteHeader(&tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: 0o644, Size: int64(len(files[name]))}))
		_, err := w.Write([]byte(files[name]))
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	require.NoError(t, z.Close())
	return b.Bytes()
}

func TestLeftovers_RemovesArtifactsAndRetainsTaskFiles(t *testing.T) {
	t.Parallel()
	app := writeArtifact(t, 1000)
	archive := tarball(t, map[string]string{
		"lib/a": "a", "lib/b": "b", "lib/deep/c": "c", "conf": "x=1", "data": "old",
	})
	s := serve(t, content(archive))
	d := definition(`set -e
		./app.bin 2>/dev/null || true; echo result > result; echo more >> lib/a; mv lib/b mine; printf new > data
		mkdir lib/out; echo deep > lib/out/written`)
	d.Spec.Artifacts = []api.Artifact{
		app, {URI: s.URL + "/lib.tar.gz", SHA256: digest(archive)},
		{URI: app.URI, SHA256: app.SHA256, Name: "extra/app"},
	}
	if os.Getuid() == 0 {
		d.Spec.User = "nobody"
	}
	r := start(t, d)
	require.Equal(t, 0, r.exit())
	r.await("FINISHED")
	require.Equal(t, []string{"data", "lib/a", "lib/out/written", "mine", "result"}, remainingFiles(t, r.sandbox))
	require.Equal(t, "new", r.file("data"), "of the same size as the artifact's")
	require.NoDirExists(t, filepath.Join(r.sandbox, "extra"))
	require.NoDirExists(t, filepath.Join(r.sandbox, "lib/deep"))
}

func TestLeftovers_ArtifactsOfATaskThatCouldNotStart(t *testing.T) {
	t.Parallel()
	d := withArtifact("true", writeArtifact(t, 1000))
	d.Spec.Artifacts = append(d.Spec.Artifacts, api.Artifact{URI: "file:///no/such/file"})
	r := start(t, d)
	require.Equal(t, 0, r.exit())
	r.await("FAILED")
	require.Empty(t, remainingFiles(t, r.sandbox))
}

func TestLeftovers_ExecutorLeavesTheSandboxWhenItStarts(t *testing.T) {
	t.Parallel()
	r := start(t, definition("ls perigee-executor; sleep 1000"), option{inSandbox: true})
	r.eventually("the task's output", func() bool { return contains(r.file("logs/stderr"), "perigee-executor") })
	require.NoFileExists(t, filepath.Join(r.sandbox, "perigee-executor"))
	r.agent.kill("task-1", -1)
	require.Equal(t, 0, r.exit())
	r.await("KILLED")
}

func TestLeftovers_OfAStoppedInstanceAreRemovedWhileItHasCPUs(t *testing.T) {
	t.Parallel()
	files := map[string]string{}
	for i := range 600 { // with these names, enough for a parallel removal
		files[fmt.Sprintf("lib/%d/%0200d", i/100, i)] = ""
	}
	archive := tarball(t, files)
	a := api.Artifact{URI: serve(t, content(archive)).URL + "/lib.tar.gz", SHA256: digest(archive)}
	r := start(t, withArtifact("exec sleep 1000", a))
	r.await("RUNNING")
	r.agent.kill("task-1", -1)
	require.Equal(t, 0, r.exit())
	require.Regexp(t, "(?s)removed the artifacts.*TASK_KILLED", r.stderr.String())
	require.NoDirExists(t, r.sandbox+"/lib")
}
