package dev

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

func TestDev_RunsALocalImage(t *testing.T) {
	skipOnRealMesos(t)
	t.Parallel()
	const job = "shop/devel/hello"
	d := newDeveloper(t)
	w := e2e.NewWorld(t, "http://"+d.listen)
	require.NoError(t, os.Chown(d.engine.Socket, 0, developerID))
	w.AwaitLine(d.startDev().Stdout, "API ")

	// The registry has the tag too, but never gets the builds.
	registry, base, dir := registrytest.Start(t), program.ImageWithCommands(t, "/bin/sh"), t.TempDir()
	from, _ := registry.Push("base:1", base)
	image, _ := registry.Push("hello:1", base)
	write := func(name, text string) string {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		return filepath.Join(dir, name)
	}
	write("Dockerfile", "FROM "+from+"\nCOPY version /\nCMD read v </version; echo $v\n")
	file := write("job.yaml", "job: "+job+"\nkind: batch\nimage: "+image+"\nresources: {cpus: 0.1, memory: 32MiB}\n")
	for _, version := range []string{"first\n", "second\n"} {
		write("version", version)
		d.docker("build", "--tag", image, dir)
		registry.Intercept(registrytest.HangUp)
		w.Must("deploy", file)
		require.Equal(t, version, w.Must("run", job, "--logs"))
	}
	w.Must("deploy", file) // changes nothing, so the rollback skips no build
	d.docker("image", "prune", "--force")
	w.Must("rollback", job, "--yes")
	require.Equal(t, "first\n", w.Must("run", job, "--logs"))
}
