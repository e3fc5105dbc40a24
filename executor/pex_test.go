package executor_test

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// buildPEX builds a real PEX of a directory with Debian's pex.
//
// PEX files built by Debian 12's pex 1.5.3 do not start with its Python 3.11 if any package has
// installed a .pth file, as python3-setuptools does. They open such files with mode 'rU', which Python
// 3.11 no longer supports. So buildPEX runs a copy of the tool without the U.
func buildPEX(t testing.TB, source string, options ...string) string {
	python := testenv.Program(t, testenv.Python)
	lib := filepath.Join(publicTempDir(t), "pex")
	require.NoError(t, os.CopyFS(lib, os.DirFS(testenv.File(t, "/usr/lib/python3/dist-packages/pex"))))
	util := filepath.Join(lib, "util.py")
	b, err := os.ReadFile(util)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(util, []byte(strings.ReplaceAll(string(b), "'rU'", "'r'")), 0o644))
	require.NoError(t, os.RemoveAll(filepath.Join(lib, "__pycache__")))

	source, err = filepath.Abs(source)
	require.NoError(t, err)
	to := filepath.Join(filepath.Dir(lib), "hello.pex")
	cmd := exec.Command(python,
		append([]string{"-m", "pex.bin.pex", "--no-pypi", "--disable-cache", "-D", source, "-e", "app:main",
			"-o", to, "--python-shebang=" + python}, options...)...)
	cmd.Env = append(os.Environ(), "PYTHONDONTWRITEBYTECODE=1")
	cmd.Dir = filepath.Dir(lib) // where Python looks first
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "pex: %s", output)
	return to
}

func TestPEX_ServesAndIsHealthy(t *testing.T) {
	t.Parallel()
	pex := buildPEX(t, "testdata/pex")
	b, err := os.ReadFile(pex)
	require.NoError(t, err)
	address := testport.Address(t)

	s := serve(t, content(b))
	d := withHealthCheck(portOf(t, address), api.Health{})
	d.Spec.Command = "./hello.pex --port $PORT_HTTP"
	d.Spec.Artifacts = []api.Artifact{{URI: s.URL + "/hello.pex", SHA256: digest(b)}}
	if os.Getuid() == 0 {
		d.Spec.User = "nobody"
	}
	r := start(t, d)
	r.awaitHealth(true)
	require.True(t, r.artifacts().SlowPEX)
	resp, err := http.Get("http://" + address + "/healthz")
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, "hello from task-1", string(body))
	require.Equal(t, "serving hello from task-1\n", r.file("logs/stdout"))
	r.agent.kill("task-1", -1)
	require.Equal(t, 0, r.exit())
	require.Equal(t, "STARTING/fetch RUNNING/run RUNNING/run healthy=true KILLING/stop KILLED/end", r.updates())
}

func TestPEX_OnlyOneThatCouldStartSoonerIsReported(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		start  string
		isSlow bool
	}{
		"default.pex": {"#!/usr/bin/env python3\nPK\x03\x04", true},
		"sh-boot.pex": {"#!/bin/sh\nset -eu\nVENV=\"\"\n", true},
		"both.pex":    {"#!/bin/sh\nset -eu\nVENV=\"1\"\n", false},
		"native.pex":  {"\x7fELF\nPK", false},
		"zipapp.pyz":  {"#!/usr/bin/env python3\nPK\x03\x04", false},
	} {
		d, s := definition("true"), serve(t, content([]byte(c.start)))
		d.Spec.Artifacts = []api.Artifact{{URI: s.URL + "/" + name, SHA256: digest([]byte(c.start))}}
		require.Equal(t, c.isSlow, start(t, d).artifacts().SlowPEX, name)
	}
}
