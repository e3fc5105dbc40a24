package dev

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

func TestDev_TasksInImagesUseTheCache(t *testing.T) {
	skipOnRealMesos(t)
	e2e.RequireImages(t)
	t.Parallel()
	dir, listen := filepath.Join(e2e.Built.Dir, program.UniqueName("dev")), testport.Address(t)
	w := e2e.NewWorld(t, "http://"+listen)
	dev, err := program.Start(e2e.Built.Dir, filepath.Base(dir), e2e.Built.Perigee, "dev", "--dir", dir, "--api-listen",
		listen,
		"--first-port", devPorts(t), "--no-examples")
	require.NoError(t, err)
	defer dev.End(w.Ctx, syscall.SIGINT)
	w.AwaitLine(dev.Stdout, "API ")

	image, _ := registrytest.Start(t).Push("sh:1", program.ImageWithCommands(t, "/bin/sh"))
	w.Must("deploy", w.JobFile("echo",
		"job: JOB\nkind: batch\ncommand: echo hi\nresources: {cpus: 0.1, memory: 64MiB}\nimage: "+image))
	require.Equal(t, "hi\n", w.Must("run", w.JobName("echo"), "--logs"))
	require.DirExists(t, filepath.Join(dir, "cache"))
}
