package dev

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// startDevInCheckout does what `make dev` does, in a checkout with an unusual name below a private directory. The shell
// command start runs "$@".
func startDevInCheckout(t *testing.T, start string) (w *e2e.World, output *program.Lines, checkout string) {
	t.Helper()
	skipOnRealMesos(t)
	t.Parallel()
	checkout = filepath.Join(t.TempDir(), "my 100% #1 clone")
	require.NoError(t, os.CopyFS(filepath.Join(checkout, "examples"), os.DirFS(e2e.Built.Examples)))
	require.NoError(t, os.Chmod(filepath.Dir(checkout), 0o700))
	name := program.UniqueName("100% #1 state?")
	cmd := exec.Command("sh", "-c", start, "sh", e2e.Built.Perigee, "dev", "--examples", "examples",
		"--dir", filepath.Join(e2e.Built.Dir, name), "--api-listen", "127.0.0.1:0", "--first-port", devPorts(t))
	cmd.Dir = checkout
	dev, err := program.StartWith(e2e.Built.Dir, name, cmd)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, dev.End(context.Background(), syscall.SIGINT)) })
	ctx, cancel := context.WithTimeout(t.Context(), e2e.Timeout)
	defer cancel()
	line, err := dev.Stdout.Await(ctx, "API ")
	require.NoError(t, err, dev.Stderr)
	w = e2e.NewWorld(t, strings.Fields(line)[1])
	w.AwaitLine(dev.Stdout, "web/devel/hello  deploy succeeded")
	return w, dev.Stdout, checkout
}

func TestDev_RedeploysBelowAPrivateDirectory(t *testing.T) {
	testenv.Program(t, testenv.Python)
	w, _, checkout := startDevInCheckout(t, `umask 077; exec "$@"`)
	file := filepath.Join(checkout, "examples/hello.yaml")
	w.Must("deploy", file)
	require.NotContains(t, w.Must("deploy", "list", "web/devel/hello"), "\n2 ", "the file is unchanged")

	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, append(text, "env: {VERSION: two}\n"...), 0o600))
	w.Must("deploy", file)
	require.Regexp(t, `(?m)^2 .*succeeded`, w.Must("deploy", "list", "web/devel/hello"))

	if os.Geteuid() != 0 {
		return // tasks run as this user
	}
	require.NoError(t, os.WriteFile(filepath.Join(checkout, "private"), nil, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(checkout, "../outside"), nil, 0o644))
	require.NoError(t, os.Symlink("../outside", filepath.Join(checkout, "link")))
	for name, reason := range map[string]string{
		"private": "user nobody may not read it", "../outside": "user nobody may not read it", "link": "path escapes",
	} {
		job := "{job: web/devel/read, kind: batch, command: 'true', resources: {cpus: 0.1, memory: 32MiB}, " +
			"retries: 0, artifacts: [{uri: 'file://../" + name + "'}]}"
		require.NoError(t, os.WriteFile(file, []byte(job), 0o600))
		w.Must("deploy", file)
		r := w.CLI("run", "web/devel/read", "--wait")
		require.Contains(t, r.Stdout+r.Stderr, reason, name)
	}
}

func TestDev_WithoutPython(t *testing.T) {
	start := `PATH=/usr/bin:/bin exec "$@"`
	if _, err := testenv.LookPath(testenv.Python); err == nil {
		testenv.RequireMounts(t)
		start = `exec unshare --mount sh -c 'mount --bind /dev/null /usr/bin/python3 && ` + start + `' sh "$@"`
	}
	w, output, _ := startDevInCheckout(t, start)
	require.Contains(t, output.String(),
		"\nexamples/hello.yaml is left out, and shell.yaml takes its place: it needs Python 3\n")
	require.Equal(t, "the sum of 1 to 10 is 55\n", w.Must("run", "web/devel/sum", "--param", "to=10", "--logs"))
}
