package e2e

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// shell runs a script that calls perigee.
func (w *volumeWorld) shell(script string) {
	w.Helper()
	c := boundedCommand(w.world, "bash", "-eo", "pipefail", "-c", `perigee() { "$0" "$@"; }; `+script, built.perigee)
	c.Env, c.Dir = program.Environment(w.url), w.TempDir()
	out, err := c.CombinedOutput()
	require.NoError(w, err, "%s", out)
}

// The commands are those of the manual.
func TestVolumeExec_BacksUpAndMoves(t *testing.T) {
	t.Parallel()
	w := beginVolumes(t, clusterOf(t, agents(2)...))
	job := w.job("db")
	w.must("deploy", w.file("db", counterService))
	old := w.onlyVolume()
	sum := w.must("exec", job+"/0", "--", "sh", "-c", "cd data; head -c 4194304 /dev/urandom >rows; cksum rows")
	w.awaitOutput("(51%)", "volume", "show", old.ID)
	require.Contains(t, w.cli("volume", "exec", old.ID, "--", "true").errors, "pause")

	const unpack = ` -- sh -c 'find . -mindepth 1 -delete && tar x'`
	onOld := "perigee volume exec " + old.ID
	w.must("pause", job)
	w.shell(onOld + " -- tar c . >db.tar; " + onOld + unpack + " <db.tar")
	w.shell("! " + onOld + ` -- cat </ 2>errors && grep "read the command's input" errors`)
	if os.Getuid() == 0 {
		owners := w.must("volume", "exec", old.ID, "--", "stat", "-c", "%U %z", "rows")
		w.cli("volume", "exec", "--user", "daemon", old.ID, "--", "true")
		require.Equal(t, owners, w.must("volume", "exec", old.ID, "--", "stat", "-c", "%U %z", "rows"))
	}
	w.must("volume", "abandon", "--yes", old.ID)
	w.must("resume", job)
	w.await(job, "it has a new volume", func() bool {
		all := w.volumes()
		return len(all) == 2 && all[1].Task != ""
	})
	moved := w.volumes()[1]
	require.NotEqual(t, old.Host, moved.Host)
	w.must("pause", job)
	w.shell(onOld + " -- tar c . >db.tar && perigee volume exec " + moved.ID + unpack + " <db.tar")
	w.must("resume", job)
	w.awaitOutput(sum, "exec", job+"/0", "--", "sh", "-c", "cd data; cksum rows")

	w.must("volume", "reattach", "--yes", old.ID)
	w.awaitOutput(old.Host, "exec", job+"/0", "--", "printenv", "PERIGEE_HOST")
	require.True(t, w.volumes()[1].Abandoned)
	require.Contains(t, w.must("audit", "list", "--operation", "exec-volume"), "tar c .")
	w.removeWithVolumes(job)
}

func TestVolumeExec_RepairsAnInstanceThatCrashLoops(t *testing.T) {
	t.Parallel()
	w := beginVolumes(t, clusterOf(t, agents(1)...))
	job := w.job("db")
	w.must("deploy", w.file("db", strings.Replace(counterService, "echo >>", "mkdir data/lock || exit; echo >>", 1)))
	w.awaitOutput("start 1.", "logs", job+"/0")
	w.must("kill", w.tasks(job)[0].ID)
	w.awaitFailure(job)

	c := boundedCommand(w.world, built.perigee, "volume", "exec", w.onlyVolume().ID, "--",
		"sh", "-c", "rmdir lock && echo && exec sleep 1000")
	c.Env, c.Stderr = program.Environment(w.url), t.Output()
	out, err := c.StdoutPipe()
	require.NoError(t, errors.Join(err, c.Start()))
	_, err = io.ReadFull(out, make([]byte, 1))
	require.NoError(t, err)
	w.awaitOutput("perigee volume exec", "explain", job)
	require.NoError(t, c.Process.Kill())
	require.Error(t, c.Wait())
	w.awaitOutput("start 2.", "logs", job+"/0")
}

func TestVolumeExec_AfterTheJobIsRemoved(t *testing.T) {
	forEachProvider(t, func(t *testing.T, p volumeProvider) {
		agent, adapt := p.setUp(t)
		w := beginVolumes(t, clusterOf(t, agent))
		job := w.job("db")
		w.must("deploy", w.file("db", adapt(smallBatch+"command: echo kept >data/row\n"+
			"volumes: [{name: data, path: data, size: 8MiB}]")))
		w.must("run", job, "--wait")
		w.must("remove", "--yes", job)
		v := w.onlyVolume()
		require.Positive(t, v.Usage.UsedBytes)
		require.Equal(t, result{7, "kept\n", ""}, w.cli("volume", "exec", v.ID, "--", "sh", "-c", "cat row; exit 7"))
		w.must("volume", "remove", "--yes", v.ID)
		w.awaitReserved(0, 0, 0)
	})
}

// Such an agent needs an image even to verify the disk.
func TestVolumeExec_InAnotherImage_OnAnAgentWithOnlyDocker(t *testing.T) {
	requireRealMesos(t)
	t.Parallel()
	agent, adapt := volumeProvider("Docker").setUp(t)
	agent.Flags = []string{"--containerizers=docker"}
	w := beginVolumes(t, clusterOf(t, agent))
	job := w.job("db")
	w.must("deploy", w.file("db", adapt(counterService)))
	w.awaitOutput("start 1.", "logs", job+"/0")
	w.must("pause", job)
	withoutShell, _ := registrytest.Start(t).Push("ls:1", program.ImageWithCommands(t, "/bin/ls"))
	require.Equal(t, "starts\n", w.must("volume", "exec", w.onlyVolume().ID, "--image", withoutShell, "--", "ls"))
	w.removeWithVolumes(job)
}

func TestVolumes_ASwappedDiskIsNotErased(t *testing.T) {
	requireRealMesos(t)
	t.Parallel()
	w := beginVolumes(t, clusterOf(t, mesostest.AgentOptions{MountDisks: []int{8}}))
	job := w.job("db")
	w.must("deploy", w.file("db", strings.Replace(counterService, "8MiB", "8MiB, disk: mount", 1)))
	w.awaitOutput("start 1.", "logs", job+"/0")
	w.must("remove", "--yes", job)
	w.awaitReserved(1, 8*api.MiB, 0)
	v := w.onlyVolume()
	require.NoError(t, os.WriteFile(filepath.Join(v.Mount, "perigee-volume"), []byte("another\n"), 0o644))

	w.must("volume", "remove", "--yes", v.ID)
	w.awaitOutput(`was not removed: its disk has the data of volume "another"`, "volume", "list")
	require.Contains(t, w.cli("volume", "exec", v.ID, "--", "rm", "starts").errors, `the data of volume "another"`)
	require.FileExists(t, filepath.Join(v.Mount, "data/starts"))
	w.must("volume", "remove", "--yes", "--force", v.ID)
	w.awaitReserved(0, 0, 0)
}
