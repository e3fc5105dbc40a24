package volumes

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

// versionedService logs the versions that have started on its volume.
const versionedService = `job: JOB
kind: service
command: echo -n "VERSION " >>data/starts; echo "starts $(cat data/starts)."; exec sleep 1000
volumes: [{name: data, path: data, size: 8MiB}]
resources: {cpus: 0.1, memory: 32MiB}
ready: {after: 0s}
restart: {min: 1s, max: 1s}
`

func (w *volumeWorld) deployVersion(version string) {
	w.Helper()
	w.Must("deploy", w.JobFile("db", strings.Replace(versionedService, "VERSION", version, 1)))
}

func (w *volumeWorld) backUp() string {
	w.Helper()
	file := filepath.Join(w.TempDir(), "backup")
	w.Must("state", "backup", file)
	return file
}

func (w *volumeWorld) journalDir() string {
	return filepath.Join(e2e.Built.Dir, "journal-"+w.scheduler.Name)
}

// restore replaces the scheduler's journal with a backup.
func (w *volumeWorld) restore(backup string) {
	w.Helper()
	require.NoError(w, w.scheduler.End(w.Ctx, syscall.SIGKILL))
	w.startFrom(backup)
}

// restoreAfterLoss is like restore, but nothing is left of the journal.
func (w *volumeWorld) restoreAfterLoss(backup string) {
	w.Helper()
	require.NoError(w, w.scheduler.End(w.Ctx, syscall.SIGKILL))
	require.NoError(w, os.RemoveAll(w.journalDir()))
	w.startFrom(backup)
}

func (w *volumeWorld) startFrom(backup string) {
	w.Helper()
	w.Must("state", "restore", backup, "--config", os.DevNull, "--offline", "--replace", "--yes",
		"--journal", "file://"+w.journalDir())
	require.NoError(w, w.scheduler.Start(w.Ctx, strings.TrimPrefix(w.URL, "http://")))
}

func TestRestore_KeepsAnOldVersionOffNewerData(t *testing.T) {
	t.Parallel()
	w := beginVolumes(t, e2e.ClusterOf(t, e2e.Agents(1)...))
	job := w.JobName("db")
	w.deployVersion("v1")
	id, backup := w.onlyVolume().ID, w.backUp()
	w.deployVersion("v2")

	w.restore(backup)
	awaitOutput(w.World, "perigee volume accept "+id, "status")
	w.deployVersion("v2")
	awaitOutput(w.World, "starts v1 v2 v2 .", "logs", job+"/0")
	require.Empty(t, w.onlyVolume().Problem)

	w.restoreAfterLoss(backup) // only the executor can notice
	awaitOutput(w.World, "perigee volume accept "+id, "status", job)
	w.Must("volume", "accept", "--yes", id)
	awaitOutput(w.World, "starts v1 v2 v2 v1 .", "logs", job+"/0")
}

func TestRestore_KeepsAReattachedVolume_AndTheFinishedTasksOfAWorkflow(t *testing.T) {
	t.Parallel()
	w := beginVolumes(t, e2e.ClusterOf(t, e2e.Agents(1)...))
	job, flow := w.JobName("db"), w.JobName("flow")
	w.Must("deploy", w.JobFile("flow", `job: JOB
kind: workflow
defaults: {resources: {cpus: 0.1, memory: 32MiB}}
tasks:
  a: {command: until test -e tmp/end; do sleep 0.1; done}
  b: {needs: [a], command: "true"}
  c: {needs: [b], command: until test -e tmp/end; do sleep 0.1; done}
`))
	awaitTask := func(name string) string {
		part := api.PartKey(flow, name)
		w.Await(flow, name+" runs", func() bool { return w.GetJob(part).Tasks.Running == 1 })
		return w.AllTasks(part)[0].ID
	}
	w.Must("run", flow)
	w.deployVersion("old")
	first := w.onlyVolume().ID
	w.Must("volume", "abandon", "--yes", first)
	w.deployVersion("new")
	a, backup := awaitTask("a"), w.backUp()

	w.Must("pause", job)
	w.Must("volume", "reattach", "--yes", first)
	w.CLI("exec", a, "--", "touch", "tmp/end") // the task may end before the command
	c := awaitTask("c")
	w.restore(backup)

	w.Await(flow, "c gets the command", func() bool {
		w.CLI("exec", c, "--", "touch", "tmp/end")
		return w.AllTasks(api.PartKey(flow, "c"))[0].EndedAt != nil
	})
	awaitOutput(w.World, "succeeded", "run", "list", flow)
	for _, name := range []string{"a", "b", "c"} {
		require.Len(t, w.AllTasks(api.PartKey(flow, name)), 1, name)
	}
	require.True(t, w.GetJob(job).Paused)
	w.Must("resume", job)
	awaitOutput(w.World, "starts old new .", "logs", job+"/0")
}

// copyAgent kills two agents, and gives the second the work directory of the first.
func copyAgent(t *testing.T, original, clone *mesostest.Agent) {
	require.NoError(t, original.Kill())
	require.NoError(t, clone.Kill())
	require.NoError(t, os.RemoveAll(clone.WorkDir()))
	require.NoError(t, exec.Command("cp", "-a", original.WorkDir(), clone.WorkDir()).Run())
}

func TestVolumes_FollowAMachineToItsNewID_AndACloneOnlyByChoice(t *testing.T) {
	e2e.RequireRealMesos(t)
	t.Parallel()
	w := beginVolumes(t, e2e.StartCluster(t, "clone", mesostest.Options{Agents: e2e.Agents(2)}))
	job := w.JobName("db")
	w.deployVersion("v1")
	v := w.onlyVolume()
	original, clone := w.Cluster.Real.Agents[0], w.Cluster.Real.Agents[1]
	if original != w.Cluster.Real.Agent(v.Host) {
		original, clone = clone, original
	}
	require.NoError(t, original.Kill())
	require.NoError(t, os.Remove(filepath.Join(original.WorkDir(), "meta/slaves/latest")))
	require.NoError(t, original.Reboot())
	awaitOutput(w.World, "starts v1 v1 .", "logs", job+"/0")
	require.NotEqual(t, v.Agent, w.onlyVolume().Agent)

	w.Must("pause", job)
	w.Await(job, "its task has ended", func() bool { return w.onlyVolume().Task == "" })
	copyAgent(t, original, clone)
	require.NoError(t, clone.Replace())
	w.Must("resume", job)
	awaitOutput(w.World, "perigee volume reattach "+v.ID+" --host", "status", job)
	require.Equal(t, v.Host, w.onlyVolume().Host)

	w.Must("volume", "reattach", "--yes", v.ID, "--host", w.onlyVolume().Copies[0])
	awaitOutput(w.World, "starts v1 v1 v1 .", "logs", job+"/0")
	require.NotEqual(t, v.Host, w.onlyVolume().Host)
}

func TestVolumes_WaitForAChoiceIfACloneKeepsTheHostName(t *testing.T) {
	e2e.RequireRealMesos(t)
	t.Parallel()
	twin := mesostest.AgentOptions{Resources: mesostest.DefaultResources + ";ports:[31000-31009]",
		Flags: []string{"--hostname=localhost"}}
	w := beginVolumes(t, e2e.StartCluster(t, "twins", mesostest.Options{Agents: []mesostest.AgentOptions{twin, twin}}))
	job := w.JobName("db")
	w.deployVersion("v1")
	w.Must("pause", job)
	w.Await(job, "its task has ended", func() bool { return w.onlyVolume().Task == "" })
	v, original, clone := w.onlyVolume(), w.Cluster.Real.Agents[0], w.Cluster.Real.Agents[1]
	if _, err := os.Stat(filepath.Join(original.WorkDir(), "volumes/roles/perigee", v.ID)); err != nil {
		original, clone = clone, original
	}
	copyAgent(t, original, clone)
	require.NoError(t, w.Cluster.Real.RestartMaster())
	require.NoError(t, clone.Reboot())
	w.Must("resume", job)
	awaitOutput(w.World, "perigee volume reattach "+v.ID+" --host", "status", job)
	require.Empty(t, w.onlyVolume().Task)

	w.Must("volume", "reattach", "--yes", v.ID)
	awaitOutput(w.World, "starts v1 v1 .", "logs", job+"/0")
}

// Without cgroups, Mesos does not find a process that has left the session of a killed executor.
func TestVolumes_WaitForADaemonThatMesosHasMissed(t *testing.T) {
	e2e.RequireRealMesos(t)
	t.Parallel()
	w := beginVolumes(t, e2e.ClusterOf(t, mesostest.AgentOptions{}))
	job := w.JobName("db")
	w.Must("deploy", w.JobFile("db", `job: JOB
kind: service
command: |
  test -e data/daemon && echo second && exec sleep 1000
  echo $PPID >data/executor
  setsid bash -c 'for fd in $(ls /proc/$$/fd); do eval "exec $fd>&-"; done; echo $$ >data/daemon; exec sleep 300' &
  wait
volumes: [{name: data, path: data, size: 8MiB}]
resources: {cpus: 0.1, memory: 32MiB}
ready: {command: test -s data/daemon, interval: 200ms}
restart: {min: 1s, max: 1s}
`))
	pid := func(name string) int {
		text, err := os.ReadFile(filepath.Join(w.dirOf(w.onlyVolume()), "data", name))
		require.NoError(t, err)
		n, err := strconv.Atoi(strings.TrimSpace(string(text)))
		require.NoError(t, err)
		return n
	}
	daemon := pid("daemon")
	require.NoError(t, syscall.Kill(pid("executor"), syscall.SIGKILL))
	awaitOutput(w.World, strconv.Itoa(daemon)+" (sleep)", "explain", job)
	require.NoError(t, syscall.Kill(daemon, syscall.SIGKILL))
	awaitOutput(w.World, "second", "logs", job+"/0")
}
