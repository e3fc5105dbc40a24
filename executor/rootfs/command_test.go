package rootfs_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/executor/rootfs"
)

func TestExpand(t *testing.T) {
	t.Parallel()
	env := []string{"PORT_HTTP=31000", "EMPTY=", "MONEY=$(PORT_HTTP) $$"}
	for given, want := range map[string]string{
		"$(PORT_HTTP)":          "31000",
		":$(PORT_HTTP)/$(NONE)": ":31000/$(NONE)",
		"$$(PORT_HTTP)":         "$(PORT_HTTP)",
		"$PORT_HTTP ${PORT}":    "$PORT_HTTP ${PORT}",
		"$(EMPTY)|$(MONEY)":     "|$(PORT_HTTP) $$",
		"100$":                  "100$",
		"$(a b) $()":            "$(a b) $()",
	} {
		require.Equal(t, []string{want}, rootfs.Expand([]string{given}, env))
	}
}

func TestLookPath(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, mode := range map[string]os.FileMode{
		"bin/serve": 0o755, "bin/notes": 0o644, "app/serve": 0o755, "app/run": 0o644,
	} {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, mode))
	}
	env := []string{"PATH=" + dir + "/none:" + dir + "/bin:app"}
	for name, want := range map[string]string{
		"serve": "/bin/serve", "./serve": "/app/serve", "../bin/serve": "/bin/serve", dir + "/app/run": "/app/run",
	} {
		found, err := rootfs.LookPath(name, dir+"/app", env)
		require.NoError(t, err)
		require.Equal(t, dir+want, found)
	}
	_, err := rootfs.LookPath("notes", dir, env)
	require.ErrorContains(t, err, "has no program notes in its PATH")
	_, err = rootfs.LookPath("./none", dir, env)
	require.ErrorContains(t, err, "has no "+dir+"/none")
}
