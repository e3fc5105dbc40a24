package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// DeployFailing deploys a service that cannot start, and returns the message for the user.
func (w *World) DeployFailing(text string) (message string) {
	w.Helper()
	job := w.JobName("web")
	w.Must("deploy", "--detach", w.JobFile("web", strings.Replace(text, "instances: 2", "instances: 1", 1)))
	failure := w.AwaitFailure(job)
	require.Empty(w, w.Witness.ReportsOf("start"))
	require.Contains(w, w.Must("status", job), "last failures:")
	require.Contains(w, w.Must("task", "show", failure.ID), failure.Message)
	return w.Must("explain", job)
}

// GetDeploy returns the current state of a deploy.
func (w *World) GetDeploy(job string, number uint32) *api.Deploy {
	w.Helper()
	d, err := w.Deploy(w.Ctx, job, number)
	require.NoError(w, err)
	return d
}

// AwaitPhase waits until a deploy reaches a phase of a step.
func (w *World) AwaitPhase(job string, number uint32, phase api.RolloutPhase, step int) {
	w.Helper()
	w.Await(job, fmt.Sprintf("deploy %d is at %s of step %d", number, phase, step), func() bool {
		r := w.GetDeploy(job, number).Rollout
		return r != nil && r.Phase == phase && r.Step == step
	})
}

// AwaitDeployEnd waits until a deploy ends and checks its final state.
func (w *World) AwaitDeployEnd(job string, number uint32, state api.DeployState) *api.Deploy {
	w.Helper()
	w.Await(job, fmt.Sprintf("deploy %d is over", number), func() bool { return w.GetDeploy(job, number).State.Over() })
	d := w.GetDeploy(job, number)
	require.Equal(w, state, d.State, d.Reason)
	return d
}

// AwaitOnePerHost waits for n ready instances on different hosts, and returns them by host.
func (w *World) AwaitOnePerHost(job string, n int) map[string]api.Task {
	w.Helper()
	w.AwaitReady(job, n)
	byHost := map[string]api.Task{}
	for _, t := range w.AllTasks(job) {
		if t.EndedAt == nil {
			byHost[t.Host] = t
		}
	}
	require.Len(w, byHost, n)
	require.Equal(w, n, w.GetJob(job).Instances)
	require.Empty(w, w.GetJob(job).Attention)
	return byHost
}

// AwaitReady waits until a service has exactly n instances and all are ready.
func (w *World) AwaitReady(job string, n int) {
	w.Helper()
	w.Await(job, fmt.Sprintf("%d instances are ready", n), func() bool {
		c := w.GetJob(job).Tasks
		return c.Ready == n && c.Running == n && c.Pending+c.Starting+c.Stopping+c.Unreachable == 0
	})
}

func (w *World) AllVolumes() []api.PersistentVolume {
	w.Helper()
	page, err := w.Volumes(w.Ctx, client.VolumeFilter{})
	require.NoError(w, err)
	return page.Items
}

// DeployText deploys a job file, with its jobs moved to the team of the test.
func (w *World) DeployText(text string) {
	w.Helper()
	path := filepath.Join(w.TempDir(), "job.yaml")
	text = regexp.MustCompile(`\b(data|growth)/prod/`).ReplaceAllString(text, w.JobName(""))
	require.NoError(w, os.WriteFile(path, []byte(text), 0o644))
	w.Must("deploy", path)
}

// Await waits until a condition of a job is true. It checks after each event of the job, and
// periodically for changes without events, such as the reason why a task waits.
func (w *World) Await(job, desc string, cond func() bool) {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Ctx, Timeout)
	defer cancel()
	events, err := w.Events(ctx, client.EventFilter{Job: job})
	require.NoError(w, err)
	defer events.Close()
	for !cond() {
		if ctx.Err() != nil {
			require.FailNow(w, "timed out", "%s: %s\n%s", job, desc, w.CLIQuietly("status", job))
		}
		wait, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		_, err := events.Next(wait)
		require.True(w, err == nil || wait.Err() != nil, "follow events: %v", err)
		cancel()
	}
}

// GetJob returns the current state of a job.
func (w *World) GetJob(job string) *api.Job {
	w.Helper()
	j, err := w.Job(w.Ctx, job)
	require.NoError(w, err)
	return j
}

// StageUser returns the user of a job's stage.
func (w *World) StageUser(job string) api.StageUser {
	w.Helper()
	all, err := w.UnixUsers(w.Ctx)
	require.NoError(w, err)
	for _, s := range all {
		if s.Stage == api.JobKey(job).Scope() && s.Own != nil {
			return *s.Own
		}
	}
	require.FailNow(w, "the stage has no user", "%s: %+v", job, all)
	return api.StageUser{}
}
