package smoke

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// The leader is killed in the middle of a deploy. The standby takes over through ZooKeeper, and continues it: every
// instance is replaced once, and four are always ready.
func TestLeader_KilledDuringADeploy(t *testing.T) {
	t.Parallel()
	journal := "zk://" + zktest.StartWith(t).Address + "/perigee"
	cluster := e2e.StartCluster(t, "failover", mesostest.Options{Agents: e2e.Agents(2)})
	start := func(name string, flags ...string) *e2e.Scheduler {
		s, err := cluster.StartScheduler(t.Context(), name,
			append(flags, "--journal-url", journal, "--mesos-framework-name", "failover", "--history-url", "none")...)
		require.NoError(t, err)
		return s
	}
	leader, standby := start("leader", "--new-cluster"), start("standby")
	w := e2e.NewWorld(t, standby.URL)
	job := w.JobName("shop")
	w.Must("deploy", w.JobFile("shop", e2e.SleeperVersion("v1", e2e.FastUpdate)))
	serving := w.WatchEndpoints(job)
	// The second instance is not ready before the test creates this file, so the deploy cannot end before the kill.
	proceed := filepath.Join(e2e.Built.Dir, w.Team+"-proceed")
	health := "health: {command: {command: 'test $PERIGEE_INSTANCE = 0 -o -e " + proceed + "'}, startup: 2m}\n"
	w.Must("deploy", "--detach", w.JobFile("shop", e2e.SleeperVersion("v2", e2e.OneByOne)+health))
	w.Await(job, "an instance has moved", func() bool { return w.GetDeploy(job, 2).Updated > 0 })

	require.NoError(t, leader.End(w.Ctx, syscall.SIGKILL))
	require.NoError(t, os.WriteFile(proceed, nil, 0o644))
	d := w.AwaitDeployEnd(job, 2, api.DeploySucceeded)
	require.Equal(w, 4, d.Updated)
	w.AwaitReady(job, 4)
	ran := 0
	for _, task := range w.AllTasks(job) {
		if task.RunningAt == nil { // the ACCEPT was lost with the scheduler
			require.Equal(w, "lost", task.State)
			continue
		}
		ran++
	}
	require.Equal(w, 8, ran, "tasks that ran, of 4 instances that were replaced once")
	for _, set := range serving.Sets() {
		require.GreaterOrEqual(w, len(set), 4, "instances serve less than all the time: %v", set)
	}
}

// The scheduler is killed during runs, and one of them ends meanwhile. The next scheduler has each run
// exactly once, and event streams continue without a gap.
func TestScheduler_KilledWhileRunsAreAtWork(t *testing.T) {
	t.Parallel()
	require.NoError(t, e2e.Shared.Open())
	ctx, cancel := context.WithTimeout(context.Background(), e2e.TestTimeout)
	defer cancel()
	s := e2e.Shared.OwnScheduler(t, "killed")
	w := e2e.NewWorld(t, s.URL)
	job := w.JobName("long")
	events, err := w.Events(ctx, client.EventFilter{Job: job})
	require.NoError(t, err)
	defer events.Close()
	w.Must("deploy", w.JobFile("long", e2e.Batch))
	logs := w.StartCommand("logs", "-f", job)
	w.Must("run", job, "-p", "gate=during")
	w.Must("run", job, "-p", "gate=after")
	w.Witness.Await("begin", 2)
	w.AwaitLine(logs, "working on during")
	require.NoError(t, s.End(ctx, os.Kill))
	w.Witness.Open("during")
	w.Witness.Await("end", 1)
	require.NoError(t, s.Start(ctx, strings.TrimPrefix(s.URL, "http://")))
	w.Must("run", job, "-p", "gate=during")
	w.Witness.Open("after")
	w.Await(job, "all runs succeed", func() bool {
		return strings.Count(w.Must("run", "list", job), "succeeded") == 3
	})
	require.Len(t, w.Witness.ReportsOf("begin"), 3)
	require.Len(t, w.Witness.ReportsOf("end"), 3)
	w.AwaitLine(logs, "working on after")

	seen, succeeded := map[string]bool{}, map[string]bool{}
	for len(succeeded) < 3 {
		e, err := events.Next(ctx)
		require.NoError(t, err)
		require.False(t, seen[e.ID], "event %s came twice", e.ID)
		seen[e.ID] = true
		if e.Type == "dev.perigee.run.succeeded" {
			succeeded[e.Data.Run] = true
		}
	}
	var all []api.Event
	decoder := json.NewDecoder(strings.NewReader(w.Must("event", "list", "-n", "1000", "--job", job, "-o", "json")))
	for decoder.More() {
		var e api.Event
		require.NoError(t, decoder.Decode(&e))
		all = append(all, e)
	}
	for _, e := range all {
		require.True(t, seen[e.ID], "event %s was missed", e.ID)
	}
}
