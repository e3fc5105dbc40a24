package dev

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// devPorts claims the ports of the three agents of `perigee dev`, and returns the first.
func devPorts(t *testing.T) string {
	t.Helper()
	return strconv.Itoa(testport.ClaimFor(t, 3*500).First)
}

func skipOnRealMesos(t *testing.T) {
	t.Helper()
	if mesostest.Enabled() {
		t.Skip("perigee dev always runs devcluster, so real Mesos would play no part")
	}
}

// startDev starts `perigee dev` with its state in dir, and waits until it is ready.
func startDev(t *testing.T, dir, listen, firstPort string) (*program.Process, string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), e2e.Timeout)
	defer cancel()
	p, err := program.Start(e2e.Built.Dir, filepath.Base(dir), e2e.Built.Perigee, "dev", "--dir", dir, "--api-listen",
		listen,
		"--first-port", firstPort, "--examples", e2e.Built.Examples)
	require.NoError(t, err)
	line, err := p.Stdout.Await(ctx, "API ")
	require.NoError(t, err)
	return p, strings.Fields(line)[1]
}

// perigee dev runs the examples. It is killed during runs and restarted. When it is interrupted, it
// leaves nothing behind.
func TestDev(t *testing.T) {
	testenv.Program(t, testenv.Python)
	skipOnRealMesos(t)
	t.Parallel()
	dir := filepath.Join(e2e.Built.Dir, program.UniqueName("dev"))
	listen, ports := testport.Address(t), devPorts(t)
	dev, url := startDev(t, dir, listen, ports)
	t.Cleanup(func() { _ = dev.Cmd.Process.Signal(syscall.SIGINT) }) // if the test fails early
	w := e2e.NewWorld(t, url)
	issuer, err := w.Issuer(t.Context())
	require.NoError(t, err)
	require.Empty(t, issuer.Problem, "a new cluster is complete once it prints its addresses")
	w.AwaitLine(dev.Stdout, "web/devel/hello  deploy succeeded")
	require.Regexp(t, `(?m)^web/devel/hello +service +running +2/2 ready`, w.Must("status"))
	require.Regexp(t, `(?m)^web/devel/tick +cron`, w.Must("status"))
	require.Contains(t, w.Must("logs", "web/devel/hello"), "1 │ listening on")
	require.Equal(t, "the sum of 1 to 1000 is 500500\n", w.Must("run", "web/devel/sum", "--param", "to=1000", "--logs"))
	require.Contains(t, w.Must("explain", "web/devel/hello"), "No task is waiting or failing.")

	web, long := w.JobName("web"), w.JobName("long")
	w.Must("deploy", w.JobFile("web", e2e.Service))
	w.Must("deploy", w.JobFile("long", e2e.Batch))
	w.Must("run", long, "-p", "gate=during")
	w.Must("run", long, "-p", "gate=after")
	w.Witness.Await("begin", 2)
	instances := w.Witness.Await("start", 2)
	before := w.Must("status", web)

	require.NoError(t, dev.End(w.Ctx, os.Kill))
	w.Witness.Open("during") // ends while perigee dev is not running
	w.Witness.Await("end", 1)
	dev, second := startDev(t, dir, listen, ports)
	require.Equal(t, url, second)
	w.Witness.Open("after")
	w.Await(long, "both runs succeed", func() bool { return strings.Count(w.Must("run", "list", long), "succeeded") == 2 })
	w.AwaitReady(web, 2)
	w.AwaitReady("web/devel/hello", 2)
	for _, n := range instances {
		require.True(t, program.IsAlive(n.PID), "task %s did not survive", n.Task)
		require.Contains(t, before, n.Task)
		require.Contains(t, w.Must("status", web), n.Task)
	}
	require.Len(t, w.Witness.ReportsOf("start"), 2)
	require.Len(t, w.Witness.ReportsOf("begin"), 2)
	require.Len(t, w.Witness.ReportsOf("end"), 2)
	require.Contains(t, w.Must("deploy", "list", "web/devel/hello"), "example of perigee dev")
	require.NotContains(t, w.Must("deploy", "list", "web/devel/hello"), "\n2 ")

	// An instance killed after the restart is replaced as usual.
	require.NoError(t, syscall.Kill(instances[0].PID, syscall.SIGKILL))
	w.Witness.Await("start", 3)
	w.AwaitReady(web, 2)

	require.NoError(t, dev.End(w.Ctx, syscall.SIGINT))
	require.Zero(t, dev.Cmd.ProcessState.ExitCode())
	for _, n := range w.Witness.ReportsOf("start") {
		require.False(t, program.IsAlive(n.PID), "task %s lives on", n.Task)
		require.False(t, program.IsAlive(n.Parent), "the executor of %s lives on", n.Task)
	}
}

// A single copied binary works in any directory: it is its own executor, and its examples need only
// a shell.
func TestDev_OneBinary(t *testing.T) {
	skipOnRealMesos(t)
	t.Parallel()
	dir := filepath.Join(e2e.Built.Dir, program.UniqueName("alone"))
	require.NoError(t, os.Mkdir(dir, 0o755))
	// What looks like a checkout, both in the working directory and beside the binary, must not be run.
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "examples", "hello"), 0o755))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "bin"), 0o755))
	for _, name := range []string{"hello.yaml", "build_pex.py"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "examples", name), []byte("#!/bin/sh\ntouch ran\n"), 0o755))
	}
	perigee := filepath.Join(dir, "bin", "perigee")
	require.NoError(t, program.Command(".", nil, "/bin/cp", e2e.Built.Perigee, perigee))
	cmd := exec.Command(perigee, "dev", "--api-listen", "127.0.0.1:0", "--first-port", devPorts(t))
	cmd.Dir = dir
	dev, err := program.StartWith(e2e.Built.Dir, filepath.Base(dir), cmd)
	require.NoError(t, err)
	t.Cleanup(func() { _ = dev.Cmd.Process.Signal(syscall.SIGINT) }) // if the test fails early
	ctx, cancel := context.WithTimeout(t.Context(), e2e.Timeout)
	defer cancel()
	line, err := dev.Stdout.Await(ctx, "API ")
	require.NoError(t, err)
	w := e2e.NewWorld(t, strings.Fields(line)[1])
	w.AwaitLine(dev.Stdout, "web/devel/hello  deploy succeeded")
	require.NoFileExists(t, filepath.Join(dir, "ran"))
	require.Contains(t, w.Must("logs", "web/devel/hello/1"), "hello from instance 1")
	require.Equal(t, "the sum of 1 to 10 is 55\n", w.Must("run", "web/devel/sum", "--param", "to=10", "--logs"))

	// While a machine is drained, its service always keeps all its instances.
	drained := w.CLI("agent", "drain", "--where", "rack=r1", "--reason", "new kernel")
	require.Zero(t, drained.Code, drained.Stderr)
	require.Contains(t, drained.Stderr, "127.0.0.1 is empty and can be switched off")
	require.Regexp(t, `no new tasks: drained by \S+: new kernel`, w.Must("agent", "list"))
	require.NotContains(t, w.Must("status", "web/devel/hello"), "127.0.0.1")
	require.Contains(t, w.Must("status"), "2/2 ready")
	require.Equal(t, "127.0.0.1 is active.\n", w.Must("agent", "activate", "127.0.0.1"))
	require.NotContains(t, w.Must("agent", "list"), "no new tasks")

	// Without capacity elsewhere, tasks stay. Activating the machines ends the wait for the drain.
	hosts := []string{"127.0.0.1", "127.0.0.2", "127.0.0.3"}
	waits := w.StartCommand(append([]string{"agent", "drain"}, hosts...)...)
	w.AwaitLine(waits, " has ")
	w.Must(append([]string{"agent", "activate"}, hosts...)...)
	w.AwaitLine(waits, " was activated before its tasks had left")
	require.NoError(t, dev.End(w.Ctx, syscall.SIGINT))
	require.Zero(t, dev.Cmd.ProcessState.ExitCode())
}
