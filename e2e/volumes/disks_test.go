package volumes

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// volumeProvider is a way in which Mesos provides a volume: a filesystem isolator, or Docker.
type volumeProvider string

func forEachProvider(t *testing.T, test func(*testing.T, volumeProvider)) {
	e2e.RequireRealMesos(t)
	t.Parallel()
	for _, p := range []volumeProvider{"Posix", "Linux", "Docker"} {
		t.Run(string(p), func(t *testing.T) {
			t.Parallel()
			test(t, p)
		})
	}
}

// setUp returns an agent, and a function that adapts a job file with a volume at data to it.
func (p volumeProvider) setUp(t *testing.T) (mesostest.AgentOptions, func(string) string) {
	if p != "Docker" {
		return mesostest.AgentOptions{Images: p == "Linux"}, strings.Clone
	}
	image := program.ImageWithCommands(t, "/bin/sh", "/bin/sleep", "/bin/cat", "/bin/rm", "/usr/bin/wc")
	image.Directory = "/"
	name, _ := registrytest.Start(t).Push("tools:1", image)
	return mesostest.AgentOptions{Docker: dockertest.New(t)},
		strings.NewReplacer("path: data", "path: /data", "kind:", "image: "+name+"\nkind:").Replace
}

func TestVolumes_WipedDisk(t *testing.T) {
	forEachProvider(t, func(t *testing.T, p volumeProvider) {
		agent, adapt := p.setUp(t)
		w := beginVolumes(t, e2e.ClusterOf(t, agent))
		job := w.JobName("db")
		w.Must("deploy", w.JobFile("db", adapt(e2e.SmallBatch+"command: echo >>data/n; wc -l <data/n\n"+
			"volumes: [{name: data, path: data, size: 8MiB}]")))
		w.Must("run", job, "--wait")
		v := w.onlyVolume()
		dir, away := w.dirOf(v), filepath.Join(w.Cluster.Real.Dir, "away")
		requireLost := func() {
			t.Helper()
			require.NotZero(t, w.CLI("run", job, "--wait").Code)
			require.Contains(t, w.LastTask(job).Message, "perigee volume abandon "+v.ID)
			require.Contains(t, w.Must("volume", "show", v.ID), "is lost")
		}
		require.NoError(t, errors.Join(os.Rename(dir, away), os.Mkdir(dir, 0o755)))
		requireLost()

		require.NoError(t, errors.Join(os.Remove(dir), os.Rename(away, dir)))
		require.Equal(t, "2\n", w.Must("run", job, "--logs"), "the disk is repaired")
		require.NotContains(t, w.Must("volume", "show", v.ID), "is lost")

		require.NoError(t, os.RemoveAll(dir))
		requireLost()
		w.Must("volume", "abandon", "--yes", v.ID)
		require.Equal(t, "1\n", w.Must("run", job, "--logs"))
		w.removeWithVolumes(job)
	})
}

func TestVolumes_AgentRestartsAndGetsANewID(t *testing.T) {
	forEachProvider(t, func(t *testing.T, p volumeProvider) {
		options, adapt := p.setUp(t)
		options.Flags = []string{"--gc_delay=0secs"} // old sandboxes are removed at once
		w := beginVolumes(t, e2e.ClusterOf(t, options))
		job, agent := w.JobName("db"), w.Cluster.Real.Agents[0]
		// An agent recovers a Docker container only if it has had the time to checkpoint its PID.
		w.Must("deploy", w.JobFile("db", adapt(strings.Replace(counterService, "0s", "2s", 1))))
		require.NoError(t, errors.Join(agent.Kill(), agent.Start(), agent.AwaitRegistered()))
		awaitOutput(w.World, "1 data/starts", "exec", job+"/0", "--", "wc", "-l", "data/starts")
		require.NoError(t, agent.Replace())
		awaitOutput(w.World, "start 2.", "logs", job+"/0")
		w.awaitReserved(1, 8*api.MiB, 0.11)
	})
}

// An agent that has lost its work directory offers a mount disk as free, although it has data.
func TestVolumes_MountDiskOfAWipedAgent(t *testing.T) {
	e2e.RequireRealMesos(t)
	t.Parallel()
	w := beginVolumes(t, e2e.ClusterOf(t, mesostest.AgentOptions{MountDisks: []int{8}}))
	job := w.JobName("db")
	w.Must("deploy", w.JobFile("db", strings.Replace(counterService, "8MiB", "8MiB, disk: mount", 1)))
	awaitOutput(w.World, "start 1.", "logs", job+"/0")
	old := w.onlyVolume()
	require.NoError(t, w.Cluster.Real.Agents[0].Wipe())
	awaitOutput(w.World, "perigee volume abandon "+old.ID, "status", job)
	w.Await(job, "the volume is lost", func() bool { return w.onlyVolume().State == api.VolumeLost })
	w.Must("volume", "abandon", "--yes", old.ID)
	w.Must("volume", "remove", "--yes", old.ID)
	awaitOutput(w.World, `its disk has the data of volume "`+old.ID, "status", job)
	require.FileExists(t, filepath.Join(old.Mount, "data/starts"))
}

func TestVolumes_FullMountDisk(t *testing.T) {
	forEachProvider(t, func(t *testing.T, p volumeProvider) {
		dir := filepath.Join(e2e.Built.Dir, program.UniqueName("mesos-full"))
		disk := filepath.Join(dir, "agent1/disks/1") // mounted before Mesos and Docker copy the mount table
		require.NoError(t, errors.Join(os.MkdirAll(disk, 0o755), syscall.Mount("disk", disk, "tmpfs", 0, "size=8m")))
		t.Cleanup(func() { require.NoError(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
		agent, adapt := p.setUp(t)
		agent.MountDisks = []int{8}
		w := beginVolumes(t,
			e2e.StartCluster(t, "full", mesostest.Options{Dir: dir, Agents: []mesostest.AgentOptions{agent}}))
		job := w.JobName("db")
		const volume = e2e.SmallBatch + "volumes: [{name: data, path: data, size: 1MiB, disk: mount}]\n"
		w.Must("deploy", w.JobFile("db", adapt(volume+"command: echo kept >data/row; cat /dev/zero >data/junk")))
		require.NotZero(t, w.CLI("run", job, "--wait").Code)
		require.Contains(t, w.LastTask(job).Message, "the disk of volume data is full")
		require.FileExists(t, filepath.Join(disk, "data/row"))
		w.awaitReserved(1, 8*api.MiB, 0)

		w.Must("deploy", w.JobFile("db", adapt(volume+"setup: [rm data/junk]\ncommand: cat data/row")))
		require.Equal(t, "kept\n", w.Must("run", job, "--logs"))
		w.removeWithVolumes(job)
		w.Await(job, "the disk is empty", func() bool {
			entries, err := os.ReadDir(disk)
			return err == nil && len(entries) == 0
		})
	})
}

// Mesos kills every task on a volume that exceeds its size, so only a larger size helps.
func TestVolumes_OverTheirSize(t *testing.T) {
	e2e.RequireRealMesos(t)
	t.Parallel()
	w := beginVolumes(t, e2e.ClusterOf(t, mesostest.AgentOptions{Flags: []string{"--isolation=disk/du",
		"--enforce_container_disk_quota", "--container_disk_watch_interval=500ms"}}))
	job := w.JobName("db")
	w.Must("deploy", w.JobFile("db", counterService))
	junk := filepath.Join(w.dirOf(w.onlyVolume()), "data/junk")
	require.NoError(t, os.WriteFile(junk, make([]byte, 9<<20), 0o644))
	require.Contains(t, w.AwaitFailure(job).Message, "increase its size")
	w.Must("deploy", w.JobFile("db", strings.NewReplacer("8MiB", "16MiB", "0s", "2s").Replace(counterService)))
	w.awaitReserved(1, 16*api.MiB, 0.11)
	require.FileExists(t, junk)
}
