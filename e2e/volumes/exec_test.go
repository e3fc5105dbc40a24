package volumes

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// shell runs a script that calls perigee.
func (w *volumeWorld) shell(script string) {
	w.Helper()
	c := e2e.BoundedCommand(w.World, "bash", "-eo", "pipefail", "-c", `perigee() { "$0" "$@"; }; `+script,
		e2e.Built.Perigee)
	c.Env, c.Dir = program.Environment(w.URL), w.TempDir()
	out, err := c.CombinedOutput()
	require.NoError(w, err, "%s", out)
}

// The commands are those of the manual.
func TestVolumeExec_BacksUpAndMoves(t *testing.T) {
	t.Parallel()
	w := beginVolumes(t, e2e.ClusterOf(t, e2e.Agents(2)...))
	job := w.JobName("db")
	w.Must("deploy", w.JobFile("db", counterService))
	old := w.onlyVolume()
	sum := w.Must("exec", job+"/0", "--", "sh", "-c", "cd data; head -c 4194304 /dev/urandom >rows; cksum rows")
	awaitOutput(w.World, "(51%)", "volume", "show", old.ID)
	require.Contains(t, w.CLI("volume", "exec", old.ID, "--", "true").Stderr, "pause")

	const unpack = ` -- sh -c 'find . -mindepth 1 -delete && tar x'`
	onOld := "perigee volume exec " + old.ID
	w.Must("pause", job)
	w.shell(onOld + " -- tar c . >db.tar; " + onOld + unpack + " <db.tar")
	w.shell("! " + onOld + ` -- cat </ 2>errors && grep "read the command's input" errors`)
	if os.Getuid() == 0 {
		owners := w.Must("volume", "exec", old.ID, "--", "stat", "-c", "%U %z", "rows")
		w.CLI("volume", "exec", "--user", "daemon", old.ID, "--", "true")
		require.Equal(t, owners, w.Must("volume", "exec", old.ID, "--", "stat", "-c", "%U %z", "rows"))
	}
	w.Must("volume", "abandon", "--yes", old.ID)
	w.Must("resume", job)
	w.Await(job, "it has a new volume", func() bool {
		all := w.AllVolumes()
		return len(all) == 2 && all[1].Task != ""
	})
	moved := w.AllVolumes()[1]
	require.NotEqual(t, old.Host, moved.Host)
	w.Must("pause", job)
	w.shell(onOld + " -- tar c . >db.tar && perigee volume exec " + moved.ID + unpack + " <db.tar")
	w.Must("resume", job)
	awaitOutput(w.World, sum, "exec", job+"/0", "--", "sh", "-c", "cd data; cksum rows")

	w.Must("volume", "reattach", "--yes", old.ID)
	awaitOutput(w.World, old.Host, "exec", job+"/0", "--", "printenv", "PERIGEE_HOST")
	require.True(t, w.AllVolumes()[1].Abandoned)
	require.Contains(t, w.Must("audit", "list", "--operation", "exec-volume"), "tar c .")
	w.removeWithVolumes(job)
}

func TestVolumeExec_RepairsAnInstanceThatCrashLoops(t *testing.T) {
	t.Parallel()
	w := beginVolumes(t, e2e.ClusterOf(t, e2e.Agents(1)...))
	job := w.JobName("db")
	w.Must("deploy", w.JobFile("db", strings.Replace(counterService, "echo >>", "mkdir data/lock || exit; echo >>", 1)))
	awaitOutput(w.World, "start 1.", "logs", job+"/0")
	w.Must("kill", w.AllTasks(job)[0].ID)
	w.AwaitFailure(job)

	c := e2e.BoundedCommand(w.World, e2e.Built.Perigee, "volume", "exec", w.onlyVolume().ID, "--",
		"sh", "-c", "rmdir lock && echo && exec sleep 1000")
	c.Env, c.Stderr = program.Environment(w.URL), t.Output()
	out, err := c.StdoutPipe()
	require.NoError(t, errors.Join(err, c.Start()))
	_, err = io.ReadFull(out, make([]byte, 1))
	require.NoError(t, err)
	awaitOutput(w.World, "perigee volume exec", "explain", job)
	require.NoError(t, c.Process.Kill())
	require.Error(t, c.Wait())
	awaitOutput(w.World, "start 2.", "logs", job+"/0")
}

func TestVolumeExec_HasTheTemplatesOfItsJob(t *testing.T) {
	t.Parallel()
	w := beginVolumes(t, e2e.ClusterOf(t, e2e.Agents(1)...))
	w.Must("deploy", w.JobFile("db", `job: JOB
kind: service
resources: {cpus: 0.1, memory: 32MiB}
command: exec sleep 1000
ports: [sql]
volumes: [{name: data, path: data, size: 8MiB}]
env_templates: {DIR: $(PERIGEE_VOLUME_DATA), LISTEN: $(PORT)}
files: {id: {content: $(PERIGEE_INSTANCE+1), template: true}}`))
	w.Must("pause", w.JobName("db"))
	require.Equal(t, "1 unset\n", w.Must("volume", "exec", w.onlyVolume().ID, "--", "sh", "-c",
		`test "$DIR" -ef . && echo $(cat "$MESOS_SANDBOX/id") ${LISTEN-unset}`))
}

func TestVolumeExec_AfterTheJobIsRemoved(t *testing.T) {
	forEachProvider(t, func(t *testing.T, p volumeProvider) {
		agent, adapt := p.setUp(t)
		w := beginVolumes(t, e2e.ClusterOf(t, agent))
		job := w.JobName("db")
		w.Must("deploy", w.JobFile("db", adapt(e2e.SmallBatch+"command: echo kept >data/row\n"+
			"volumes: [{name: data, path: data, size: 8MiB}]")))
		w.Must("run", job, "--wait")
		w.Must("job", "remove", "--yes", job)
		v := w.onlyVolume()
		require.Positive(t, v.Usage.UsedBytes)
		require.Equal(t, e2e.Result{Code: 7, Stdout: "kept\n"},
			w.CLI("volume", "exec", v.ID, "--", "sh", "-c", "cat row; exit 7"))
		w.Must("volume", "remove", "--yes", v.ID)
		w.awaitReserved(0, 0, 0)
	})
}

// Such an agent needs an image even to verify the disk.
func TestVolumeExec_InAnotherImage_OnAnAgentWithOnlyDocker(t *testing.T) {
	e2e.RequireRealMesos(t)
	t.Parallel()
	agent, adapt := volumeProvider("Docker").setUp(t)
	agent.Flags = []string{"--containerizers=docker"}
	w := beginVolumes(t, e2e.ClusterOf(t, agent))
	job := w.JobName("db")
	w.Must("deploy", w.JobFile("db", adapt(counterService)))
	awaitOutput(w.World, "start 1.", "logs", job+"/0")
	w.Must("pause", job)
	withoutShell, _ := registrytest.Start(t).Push("ls:1", program.ImageWithCommands(t, "/bin/ls"))
	require.Equal(t, "starts\n", w.Must("volume", "exec", w.onlyVolume().ID, "--image", withoutShell, "--", "ls"))
	w.removeWithVolumes(job)
}

func TestVolumes_ASwappedDiskIsNotErased(t *testing.T) {
	e2e.RequireRealMesos(t)
	t.Parallel()
	w := beginVolumes(t, e2e.ClusterOf(t, mesostest.AgentOptions{MountDisks: []int{8}}))
	job := w.JobName("db")
	w.Must("deploy", w.JobFile("db", strings.Replace(counterService, "8MiB", "8MiB, disk: mount", 1)))
	awaitOutput(w.World, "start 1.", "logs", job+"/0")
	w.Must("job", "remove", "--yes", job)
	w.awaitReserved(1, 8*api.MiB, 0)
	v := w.onlyVolume()
	require.NoError(t, os.WriteFile(filepath.Join(v.Mount, "perigee-volume"), []byte("another\n"), 0o644))

	w.Must("volume", "remove", "--yes", v.ID)
	awaitOutput(w.World, `was not removed: its disk has the data of volume "another"`, "volume", "list")
	require.Contains(t, w.CLI("volume", "exec", v.ID, "--", "rm", "starts").Stderr, `the data of volume "another"`)
	require.FileExists(t, filepath.Join(v.Mount, "data/starts"))
	w.Must("volume", "remove", "--yes", "--force", v.ID)
	w.awaitReserved(0, 0, 0)
}
