package dev

import (
	"archive/zip"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// The commands that perigee init prints run its job files on perigee dev.
func TestInit_RunsOnDev(t *testing.T) {
	skipOnRealMesos(t)
	t.Parallel()
	l := e2e.Laptop{T: t, Home: filepath.Join(e2e.Built.Dir, program.UniqueName("init"))}
	write := func(name, text string) {
		name = filepath.Join(l.Home, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		require.NoError(t, os.WriteFile(name, []byte(text), 0o755))
	}
	write("My Site/index.html", "hello")
	write("small/report", "#!/bin/sh\ncat data/*")
	write("small/data/a: b.txt", "a ${small} directory\n")
	write("large/run.sh", "wc -c data/big")
	write("large/data/big", strings.Repeat("x", 200_000))
	write("source/tool/__init__.py", "")
	write("source/tool/__main__.py", "print('from a PEX')")
	buildWithPEX(t, filepath.Join(l.Home, "source"), "tool.__main__", filepath.Join(l.Home, "my tool.pex"))

	dev, err := program.Start(e2e.Built.Dir, filepath.Base(l.Home), e2e.Built.Perigee, "dev", "--no-examples",
		"--dir", filepath.Join(l.Home, "dev"), "--api-listen", "127.0.0.1:0", "--first-port", devPorts(t))
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), e2e.TestTimeout)
	defer cancel()
	defer dev.End(ctx, syscall.SIGINT)
	line, err := dev.Stdout.Await(ctx, "API ")
	require.NoError(t, err)
	require.Contains(t, l.Expect(0, "login", strings.Fields(line)[1]), "The current context is dev.")

	hints := regexp.MustCompile(`(?m)^  perigee --api http://127.0.0.1:7300 (.*)$`) // this one has another port
	for source, want := range map[string]string{
		"My Site": "1/1 ready", "small": "a ${small} directory",
		"large": "200000 data/big", "my tool.pex": "from a PEX",
	} {
		out := l.Expect(0, "init", source)
		for _, hint := range hints.FindAllStringSubmatch(out, -1) {
			out += l.Expect(0, strings.Fields(hint[1])...)
		}
		require.Contains(t, out, want)
		require.Contains(t, l.Expect(5, "init", source), "never overwritten")
	}

	require.Contains(t, l.Expect(0, "exec", "demo/devel/my-site/0", "--", "cat", "www/index.html"), "hello")

	write("large/run.sh", "echo changed")
	repack := e2e.BoundedCommand(t, "sh", "-c", `sed -n 's/^#   tar/tar/p' large.yaml | sh`)
	repack.Dir = l.Home
	require.NoError(t, repack.Run())
	require.Contains(t, l.Expect(0, "run", "demo/devel/large", "--logs"), "changed")
}

// buildWithPEX uses Debian's pex. Without one, program.PEX writes a zip application, which lacks the PEX-INFO that init
// reads.
func buildWithPEX(t *testing.T, source, entryPoint, output string) {
	testenv.File(t, "/usr/lib/python3/dist-packages/pex")
	path := "PATH=" + os.Getenv("PATH") + ":" + testenv.Unpacked("usr/bin")
	env := append(os.Environ(), path, testenv.PythonPath())
	python := testenv.Program(t, testenv.Python)
	require.NoError(t, program.Command("../..", env, python, "examples/build_pex.py", source, entryPoint, output))
	archive, err := zip.OpenReader(output)
	require.NoError(t, err)
	defer archive.Close()
	for _, f := range archive.File {
		isUsable := f.Mode().Perm() == 0o755 || f.Mode().Perm() == 0o644 && !f.Mode().IsDir()
		require.True(t, isUsable, "%s has the mode %s", f.Name, f.Mode())
	}
}

func TestInit_ImageRunsOnDev(t *testing.T) {
	skipOnRealMesos(t)
	t.Parallel()
	d := newDeveloper(t)
	require.NoError(t, os.Chown(d.engine.Socket, 0, developerID))
	dev := d.startDev()
	image, _ := registrytest.Start(t).Push("front:1", registrytest.Image{
		Programs: program.Busybox(t), Command: []string{"busybox", "httpd", "-f"},
		Ports: []string{"80/tcp", "53/udp"}, Volumes: []string{"/data"}, OCI: true,
	})
	ctx, cancel := context.WithTimeout(t.Context(), e2e.Timeout)
	defer cancel()
	line, err := dev.Stdout.Await(ctx, "API ")
	require.NoError(t, err)
	l := e2e.Laptop{T: t, Home: t.TempDir()}
	l.Expect(0, "login", strings.Fields(line)[1])
	l.Expect(0, "init", image)
	l.Expect(0, "deploy", "front.yaml")
	require.Contains(t, l.Expect(0, "status"), "1/1 ready")
	require.Contains(t, l.Expect(0, "volume", "list"), "demo/devel/front")
}
