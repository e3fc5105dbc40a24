package e2e

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

func TestDev_TasksInImagesUseTheCache(t *testing.T) {
	skipOnRealMesos(t)
	requireImages(t)
	t.Parallel()
	dir, listen := filepath.Join(built.dir, program.UniqueName("dev")), testport.Address(t)
	w := newWorld(t, "http://"+listen)
	dev, err := program.Start(built.dir, filepath.Base(dir), built.perigee, "dev", "--dir", dir, "--api-listen", listen,
		"--first-port", devPorts(t), "--no-examples")
	require.NoError(t, err)
	defer dev.End(w.ctx, syscall.SIGINT)
	w.awaitLine(dev.Stdout, "API ")

	image, _ := registrytest.Start(t).Push("sh:1", program.ImageWithCommands(t, "/bin/sh"))
	w.must("deploy", w.file("echo",
		"job: JOB\nkind: batch\ncommand: echo hi\nresources: {cpus: 0.1, memory: 64MiB}\nimage: "+image))
	require.Equal(t, "hi\n", w.must("run", w.job("echo"), "--logs"))
	require.DirExists(t, filepath.Join(dir, "cache"))
}
