package python

import (
	"archive/zip"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

func TestWheel(t *testing.T) {
	python := testenv.Program(t, "python39")
	wheel := buildWheel(t, "umask 022")
	again := buildWheel(t, "umask 077; export TZ=Asia/Tokyo")
	require.Equal(t, readFile(t, wheel), readFile(t, again), "the wheel is reproducible")

	// Python imports from a wheel as from a directory.
	cmd := exec.Command(python, "-c", "import perigee; print(perigee.__version__, end='')")
	cmd.Env = append(os.Environ(), "PYTHONPATH="+wheel)
	version, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", version)

	archive, err := zip.OpenReader(wheel)
	require.NoError(t, err)
	defer archive.Close()
	metadata := func(name string) string {
		text, err := fs.ReadFile(archive, "perigee_client-"+string(version)+".dist-info/"+name)
		require.NoError(t, err)
		return string(text)
	}
	require.Contains(t, metadata("METADATA"), readFile(t, "../../clients/python/README.md"))
	require.Contains(t, metadata("licenses/LICENSE"), readFile(t, "../../LICENSE"))
	require.Contains(t, metadata("licenses/LICENSE"), "TERMS AND CONDITIONS")
}

// buildWheel returns the path of a new wheel. setup is a shell command that changes the environment.
func buildWheel(t *testing.T, setup string) string {
	t.Helper()
	const script = "../../packaging/wheel"
	readFile(t, script) // makes it an input of Go's test cache
	dir := t.TempDir()
	output, err := exec.Command("bash", "-euc", setup+`; "$0" "$1"`, script, dir).CombinedOutput()
	require.NoError(t, err, "%s", output)
	wheels, err := filepath.Glob(filepath.Join(dir, "*.whl"))
	require.NoError(t, err)
	require.Len(t, wheels, 1)
	return wheels[0]
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}
