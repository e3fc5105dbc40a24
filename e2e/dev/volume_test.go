package dev

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

const counterJob = `
job: %s
kind: batch
command: cd "$PERIGEE_VOLUME_DATA" && umask 077 && printf x >>count && cat count && echo
resources: {cpus: 0.1, memory: 32MiB}
%s
`

// Volumes keep their data while `perigee dev` is stopped, also if it belongs to the user of an image.
func TestDev_VolumesWithoutRoot(t *testing.T) {
	skipOnRealMesos(t)
	t.Parallel()
	d := newDeveloper(t)
	w := e2e.NewWorld(t, "http://"+d.listen)
	require.NoError(t, os.Chown(d.engine.Socket, 0, developerID))
	image, _ := registrytest.Start(t).Push("shell:1", program.ImageWithCommands(t, "/bin/sh", "/bin/cat"))
	inDocker := "image: " + image + "\nuser: app\nvolumes: [{name: data, path: /data, size: 50GiB, disk: %s}]"
	jobs := map[string]string{
		"shop/devel/plain": "volumes: [{name: data, path: data, size: 50GiB}]",
		"shop/devel/root":  fmt.Sprintf(inDocker, "root"),
		"shop/devel/mount": fmt.Sprintf(inDocker, "mount"),
	}
	dev := d.startDev()
	w.AwaitLine(dev.Stdout, "API ")
	for job, rest := range jobs {
		file := filepath.Join(t.TempDir(), "job.yaml")
		require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, counterJob, job, rest), 0o644))
		w.Must("deploy", file)
		require.Equal(t, "x\n", w.Must("run", job, "--logs"), job)
	}
	restart := func(flags ...string) {
		require.NoError(t, dev.End(w.Ctx, syscall.SIGINT))
		dev = d.startDev(flags...)
		w.AwaitLine(dev.Stdout, "API ")
	}
	restart()
	for job := range jobs {
		require.Equal(t, "xx\n", w.Must("run", job, "--logs"), job)
	}

	onRootDisks := func() []string {
		dirs, err := filepath.Glob(d.home + "/.perigee/*/mesos/agents/*/volumes/roles/*/*")
		require.NoError(t, err)
		return dirs
	}
	require.Len(t, onRootDisks(), 2)
	w.Must("pause", "shop/devel/root")
	listed := w.Must("volume", "list", "shop/devel/root")
	for _, dir := range onRootDisks() {
		if id := filepath.Base(dir); strings.Contains(listed, id) {
			w.Must("volume", "remove", "--yes", id)
		}
	}
	require.Eventually(t, func() bool { return len(onRootDisks()) == 1 }, e2e.Timeout, e2e.Timeout/1000)
	restart("--fresh")
	require.Empty(t, onRootDisks())
}
