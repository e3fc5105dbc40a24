package lifecycle

import (
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
)

func commandNotFound(w *e2e.World) {
	message := w.DeployFailing(strings.Replace(e2e.Service, "app: serve WITNESS", "command: exec ./no-such-program", 1))
	require.Contains(w, message, "no-such-program")
	require.Contains(w, message, "127")
}

func badVersionIsRolledBack(w *e2e.World) {
	job := w.JobName("shop")
	quick := func(env string) string { return strings.Replace(e2e.ShopVersion(env), e2e.ShopDrain, "drain: 0s", 1) }
	w.Must("deploy", w.JobFile("shop", quick("{VERSION: v1}")))
	before, _ := w.LiveTasks(job)
	crashed := w.CLI("deploy", w.JobFile("shop", quick("{VERSION: v2, BAD: crash}")))
	require.Equal(w, 11, crashed.Code, crashed.Stdout+crashed.Stderr)
	require.Contains(w, crashed.Stdout+crashed.Stderr, "there is no database", "the last words of what crashed")
	w.AwaitReady(job, 4)
	after, deploys := w.LiveTasks(job)
	require.Equal(w, []uint32{1, 1, 1, 1}, deploys)
	require.Equal(w, before[2:], after[2:], "instances that had not moved are left alone")
}

func serviceDeployedFromFile(w *e2e.World) {
	job := w.JobName("web")
	out := w.Must("deploy", w.JobFile("web", e2e.Service), "--message", "first")
	require.Contains(w, out, "Deploy 1 of "+job+" succeeded: 2 of 2 instances ready")
	for _, n := range w.Witness.Await("start", 2) {
		if os.Geteuid() == 0 {
			require.NotZero(w, n.UID, "a task runs as root")
		}
	}
	require.Contains(w, w.Must("status", job), "2/2 ready")
	require.Contains(w, w.Must("job", "list", "--team", w.Team), job)
	require.Contains(w, w.Must("deploy", "list", job), "first")
	require.Contains(w, w.Must("explain", job), "No task is waiting or failing.")
	require.Contains(w, w.Must("task", "show", job+"/1"), "healthy")
	require.Contains(w, w.Must("deploy", w.JobFile("web", e2e.Service)), "Nothing to change")

	logs := w.Must("logs", job)
	for _, n := range w.Witness.ReportsOf("start") {
		require.Contains(w, logs, "serving as "+n.Task)
	}
	require.Regexp(w, `(?m)^0 │ serving as .*\n1 │ serving as `, logs)
}

func killedProcessIsRestarted(w *e2e.World) {
	job := w.JobName("web")
	w.Must("deploy", w.JobFile("web", strings.Replace(e2e.Service, "instances: 2", "instances: 1", 1)))
	first := w.Witness.Await("start", 1)[0]
	logs := w.StartCommand("logs", "-f", job)
	w.AwaitLine(logs, "serving as "+first.Task)
	require.NoError(w, syscall.Kill(first.PID, syscall.SIGKILL))

	second := w.Witness.Await("start", 2)[1]
	require.NotEqual(w, first.Task, second.Task)
	w.AwaitLine(logs, "serving as "+second.Task)
	w.AwaitReady(job, 1)
	old, err := w.Task(w.Ctx, first.Task)
	require.NoError(w, err)
	require.Equal(w, "failed", old.State)
	require.Contains(w, old.Message, "SIGKILL")
	require.Contains(w, w.Must("explain", job), "SIGKILL")
	require.Len(w, w.Witness.ReportsOf("start"), 2)
}

func scalePauseResumeRemove(w *e2e.World) {
	job := w.JobName("web")
	w.Must("deploy", w.JobFile("web", e2e.Service))
	w.Must("scale", job, "3")
	w.AwaitReady(job, 3)
	w.Must("scale", job, "1")
	w.AwaitReady(job, 1)
	require.Contains(w, w.Must("scale", job, "1"), "already")
	// Scaling down removes the highest instances.
	require.Regexp(w, `(?m)^0 +\S+ +ready`, w.Must("status", job))
	require.Len(w, w.Witness.Await("stop", 2), 2)

	w.Must("pause", job, "--reason", "lunch")
	w.AwaitReady(job, 0)
	status := w.Must("status", job)
	require.Contains(w, status, "paused: lunch")
	w.Must("resume", job)
	w.AwaitReady(job, 1)

	require.Contains(w, w.Must("kill", job+"/0", "--reason", "a test"), "is being killed")
	w.Witness.Await("stop", 4)
	w.AwaitReady(job, 1)

	rejected := w.CLI("job", "remove", job)
	require.Equal(w, 2, rejected.Code, rejected.Stderr)
	require.Contains(w, rejected.Stderr, "--yes")
	w.Must("job", "remove", job, "--yes")
	w.Await(job, "the job is gone", func() bool { return w.CLI("status", job).Code == 4 })
	for _, n := range w.Witness.ReportsOf("start") {
		require.False(w, program.IsAlive(n.PID), "task %s lives on", n.Task)
	}
}

func deployReplacesOneByOne(w *e2e.World) {
	job := w.JobName("web")
	w.Must("deploy", w.JobFile("web", e2e.Service))
	events, err := w.Events(w.Ctx, client.EventFilter{Job: job})
	require.NoError(w, err)
	defer events.Close()
	w.Must("deploy", w.JobFile("web", strings.Replace(e2e.Service, "memory: 64MiB", "memory: 65MiB", 1)))

	// Instances are replaced one by one: each old task is stopped only when its replacement is ready.
	var order []string
	for len(order) == 0 || order[len(order)-1] != "deploy.succeeded" {
		e, err := events.Next(w.Ctx)
		require.NoError(w, err)
		switch typ := strings.TrimPrefix(e.Type, "dev.perigee."); typ {
		case "task.ready", "task.stopping":
			order = append(order, fmt.Sprintf("%d %s on deploy %d", *e.Data.Instance, typ, e.Data.Deploy))
		case "deploy.succeeded":
			order = append(order, typ)
		}
	}
	require.Equal(w, []string{
		"0 task.ready on deploy 2", "0 task.stopping on deploy 1",
		"1 task.ready on deploy 2", "1 task.stopping on deploy 1"}, order[:4])
	w.Witness.Await("stop", 2)
	w.AwaitReady(job, 2)
	require.Len(w, w.Witness.ReportsOf("start"), 4)
}
