package containers

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

// allocate returns a command that fills a buffer, such as one of "600M". dd pads a short input itself: user-mode Linux
// can panic if a process runs out of memory inside a read of /dev/zero.
func allocate(size string) string {
	return "dd if=/proc/version of=/dev/null conv=sync count=1 bs=" + size
}

// beginLimited returns a world whose agents enforce memory limits.
func beginLimited(t *testing.T) *e2e.World {
	e2e.RequireMemoryLimits(t)
	return e2e.Begin(t)
}

// printLimit is a command that prints the memory limit in an image, with either version of cgroups.
const printLimit = "cd /sys/fs/cgroup; cat memory.max 2>/dev/null || cat memory/memory.limit_in_bytes"

// requireOOM checks that a task has run out of memory, and reports whether its executor has survived that. It must,
// except with cgroups v2 on Mesos's containerizer, which destroys the container.
func requireOOM(w *e2e.World, task *api.Task) (survived bool) {
	w.Helper()
	require.Equal(w, "failed", task.State, task.Message)
	require.Contains(w, task.Message, "ran out of memory: it may use ")
	if devcluster.HasCgroupsV2() && task.Containerizer != api.ContainerizerDocker &&
		strings.Contains(task.Message, "Mesos says") {
		require.Contains(w, task.Message, "Mesos says: Memory limit exceeded; Mesos destroyed the container")
		return false
	}
	require.Contains(w, task.Message, "killed by the kernel's OOM killer")
	return true
}

// The task fails even if the kernel kills only a child, and the shell continues.
func TestOOM_HooksRunAndOutputsAreUploaded(t *testing.T) {
	e2e.WithAndWithoutImage(t, beginLimited, func(w *e2e.World, imageLine string) {
		w.RequireStore()
		job := w.JobName("hungry")
		w.Must("deploy", w.JobFile("hungry", imageLine+`
job: JOB
kind: batch
command: echo so far > report; `+allocate("600M")+`; sleep 1000
resources: {cpus: 0.05, memory: 64MiB}
after: [{name: notify, command: 'echo "hook: $PERIGEE_OUTCOME, ${PERIGEE_MESSAGE%%;*}"'}]
outputs: [report]
`))
		require.NotZero(w, w.CLI("run", job, "--wait").Code)
		task := w.LastTask(job)
		require.Contains(w, task.Message, "it may use 64MiB: increase resources.memory, or set it to auto; ")
		if !requireOOM(w, task) {
			return
		}
		require.Equal(w, "hook: failed, ran out of memory\n", w.Must("logs", task.ID, "--process", "notify"))
		require.Equal(w, "so far\n", w.Must("output", "download", task.ID, "report", "--to", "-"))
	})
}

func TestOOM_OfExecFailsTheTaskButNotItsHooks(t *testing.T) {
	w := beginLimited(t)
	w.Must("deploy", w.JobFile("app", e2e.ExecJob+"restart: {min: 1h}\nafter: [{name: notify, command: echo hook}]\n"))
	require.NotZero(w,
		w.CLI("exec", w.JobName("app")+"/0", "--", "dd", "if=/dev/zero", "of=/dev/null", "bs=600M", "count=1").Code)
	task := w.AwaitFailure(w.JobName("app"))
	if requireOOM(w, &task) {
		require.Equal(w, "hook\n", w.Must("logs", task.ID, "--process", "notify"))
	}
}

// With cgroups v1, Mesos never lowers the limit of a container that runs have shared.
func TestOOM_RunDoesNotInheritALargerLimit(t *testing.T) {
	e2e.WithAndWithoutImage(t, beginLimited, func(w *e2e.World, imageLine string) {
		job := w.JobName("suite")
		w.Must("deploy", w.JobFile("suite", imageLine+`
job: JOB
kind: batch
parameters: {test: {default: same}, mib: {type: int}}
command: `+allocate("${PARAM_MIB}M")+`
resources: {cpus: 0.05, memory: 512MiB}
auto_memory: {by: test, min: 64MiB}
`))
		w.Must("run", job, "-p", "mib=5", "--wait")
		require.Equal(w, 512*api.MiB, w.LastTask(job).Asked.Memory)
		require.NotZero(w, w.CLI("run", job, "-p", "mib=300", "--wait").Code)
		page, err := w.Tasks(w.Ctx, client.TaskFilter{Job: job, Ended: true})
		require.NoError(w, err)
		var results []string
		for _, task := range page.Items {
			state, _, _ := strings.Cut(task.State+" "+task.Message, ":")
			results = append(results, task.Asked.Memory.String()+" "+strings.Split(state, " after")[0])
		}
		require.ElementsMatch(w, []string{"512MiB finished exited with status 0", "64MiB failed ran out of memory",
			"128MiB failed ran out of memory"}, results)
	})
}

// Files in /dev/shm count against the memory of the next run in the container. The cluster has one agent and no other
// jobs, so that a run always gets the container that waits for it.
func TestOOM_RunDoesNotInheritMoreThan8MiB(t *testing.T) {
	e2e.RequireMemoryLimits(t)
	t.Parallel()
	c := e2e.StartCluster(t, "shm", mesostest.Options{Agents: []mesostest.AgentOptions{{Images: true}}})
	s, err := c.StartScheduler(t.Context(), "shm")
	require.NoError(t, err)
	w := e2e.NewWorld(t, s.URL)
	job, leftover := w.JobName("untidy"), "/dev/shm/"+filepath.Base(e2e.Built.Dir)+"-"+w.Team
	require.NoError(t, errors.Join(os.Mkdir(leftover, 0o700), os.Chmod(leftover, 0o777)))
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(leftover)) })
	w.Must("deploy", w.JobFile("untidy", `
job: JOB
kind: batch
parameters: {mib: {type: int}}
command: dd if=/dev/zero of=`+leftover+`/same bs=1M count=$PARAM_MIB
resources: {cpus: 0.05, memory: 64MiB}
`))
	container := func(mib string) string {
		w.Must("run", job, "-p", "mib="+mib, "--wait")
		_, executor, ok := strings.Cut(w.LastTask(job).Sandbox, "/executors/")
		require.True(t, ok)
		return strings.Split(executor, "/")[0]
	}
	first := container("4")
	require.Equal(t, first, container("12"), "after a run that left 4 MiB")
	require.NotEqual(t, first, container("0"), "after a run that left 12 MiB")
	// With cgroups v2, Mesos shrinks an idle container to 32 MiB, and so destroys it.
	w.Must("deploy", w.JobFile("untidy", `
job: JOB
kind: batch
retries: 0
max_running: 1
command: dd if=/dev/zero of=`+leftover+`/$PERIGEE_TASK bs=1M count=40
resources: {cpus: 0.05, memory: 64MiB}
`))
	w.Must("run", job, "--count", "4", "--wait")
	for _, task := range w.AllTasks(job) {
		require.Equal(t, "finished", task.State, task.Message)
	}
}

func TestImages_RootCannotChangeItsCgroups(t *testing.T) {
	w := beginLimited(t)
	const check = `'cd /sys/fs/cgroup; for f in */ memory.max memory/memory.limit_in_bytes; do ` +
		`test -w $f && echo $f is writable; done; ` + printLimit + `'`
	job := w.JobName("root")
	w.Must("deploy", w.JobFile("root", strings.NewReplacer("TOOLS", e2e.PushTools(w), "CHECK", check).Replace(`
job: JOB
kind: batch
image: TOOLS
command: CHECK
resources: {cpus: 0.05, memory: 64MiB}
after: [{name: guest, image: TOOLS, command: CHECK}]
`)))
	w.Must("run", job, "--wait")
	for _, process := range []string{api.MainProcess, "guest"} {
		requireLimitOf64MiB(w, w.Must("logs", w.LastTask(job).ID, "--process", process))
	}
}

// requireLimitOf64MiB checks the output of printLimit. The container has 32 MiB more, for the executor.
func requireLimitOf64MiB(w *e2e.World, output string) {
	w.Helper()
	limit, err := strconv.Atoi(strings.TrimSpace(output))
	require.NoError(w, err)
	if devcluster.HasCgroupsV2() {
		require.Equal(w, 96<<20, limit, "the limit that the task shares with its executor")
	} else {
		require.InDelta(w, 79<<20, limit, 15<<20, "the task's own limit")
	}
}

// Mesos gives the container's cgroup to the executor's user, who needs no root to nest another one.
func TestOOM_WithoutRoot(t *testing.T) {
	beginLimited(t)
	dir := filepath.Join(e2e.Built.Dir, program.UniqueName("cache-of-nobody"))
	require.NoError(t, errors.Join(os.Mkdir(dir, 0o700), os.Chmod(dir, os.ModeSticky|0o777)))
	s := e2e.Shared.OwnScheduler(t, "nobody", "--mesos-user", "nobody",
		"--executor-cache-dir", filepath.Join(dir, "cache"))
	w := e2e.NewWorld(t, s.URL)
	w.Must("deploy", w.JobFile("app", e2e.SleeperJob+"restart: {min: 1h}\nafter: [{name: notify, command: id -un}]\n"))
	if devcluster.HasCgroupsV2() { // only root can turn off swap, as docs/operators/install.md tells operators to
		leaf := strings.TrimPrefix(w.Must("exec", w.JobName("app")+"/0", "--", "cat", "/proc/self/cgroup"), "0::")
		require.NoError(t, os.WriteFile("/sys/fs/cgroup"+filepath.Dir(leaf)+"/memory.swap.max", []byte("0"), 0))
	}
	require.NotZero(t,
		w.CLI("exec", w.JobName("app")+"/0", "--", "dd", "if=/dev/zero", "of=/dev/null", "bs=600M", "count=1").Code)
	task := w.AwaitFailure(w.JobName("app"))
	if requireOOM(w, &task) {
		require.Equal(t, "nobody\n", w.Must("logs", task.ID, "--process", "notify"))
	}
}

// Each run has its own limit, whether it gets the container of a larger or of a smaller one.
func TestOOM_RunHasTheMemoryThatItRequests(t *testing.T) {
	e2e.WithAndWithoutImage(t, beginLimited, func(w *e2e.World, imageLine string) {
		job := w.JobName("sized")
		w.Must("deploy", w.JobFile("sized", imageLine+`
job: JOB
kind: batch
command: `+allocate("200M")+`
resources: {cpus: 0.05, memory: 64MiB, max: {cpus: 0.5, memory: 512MiB}}
`))
		w.Must("run", job, "--memory", "400MiB", "--wait")
		require.Contains(w, w.CLI("run", job, "--wait").Stderr, "ran out of memory: it may use 64MiB")
		w.Must("run", job, "--memory", "300MiB", "--cpus", "0.5", "--wait")
		require.Contains(w, w.CLI("run", job, "--memory", "100MiB", "--wait").Stderr,
			"ran out of memory: it had 100MiB, which the run was started with")
	})
}
