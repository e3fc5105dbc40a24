package services

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
)

// failingVersion returns a version that exits as soon as it starts. The health check ensures that it never
// becomes ready, even if it exits slowly.
func failingVersion(version, update string) string {
	text := e2e.SleeperVersion(version, update[:len(update)-1]+", retries: 0}")
	return strings.Replace(text, "exec sleep 3600", "exit 3", 1) + "health: {command: {command: 'false'}}\n"
}

func TestDeploy_BounceAndRestart(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("shop")
	w.Must("deploy", w.JobFile("shop", e2e.SleeperVersion("v1", e2e.FastUpdate)))
	s := w.WatchEndpoints(job)
	first, _ := w.LiveTasks(job)
	require.Contains(t, w.Must("bounce", job), "Deploy 2 of "+job)
	w.AwaitDeployEnd(job, 2, api.DeploySucceeded)
	w.AwaitReady(job, 4)
	second, deploys := w.LiveTasks(job)
	require.Equal(t, []uint32{2, 2, 2, 2}, deploys)
	for _, task := range second {
		require.NotContains(t, first, task, "a bounce replaces every task")
	}

	w.Must("restart", job+"/2", "--reason", "a test")
	w.Await(job, "instance 2 has another task", func() bool {
		now, _ := w.LiveTasks(job)
		return len(now) == 4 && now[2] != second[2]
	})
	w.AwaitReady(job, 4)
	third, _ := w.LiveTasks(job)
	second[2] = third[2]
	require.Equal(t, second, third, "no other instance was restarted")
	for _, set := range s.Sets() {
		require.GreaterOrEqual(t, len(set), 4, "a replacement is ready before the old task ends")
	}
}
