package e2e

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

// LiveTasks returns a job's running tasks by instance, and the deploy of each.
func (w *World) LiveTasks(job string) (tasks []string, deploys []uint32) {
	w.Helper()
	page, err := w.Tasks(w.Ctx, client.TaskFilter{Job: job, Limit: 1000})
	require.NoError(w, err)
	slices.SortFunc(page.Items, func(a, b api.Task) int { return *a.Instance - *b.Instance })
	for _, t := range page.Items {
		tasks, deploys = append(tasks, t.ID), append(deploys, t.Deploy)
	}
	return tasks, deploys
}

// DiskUsed returns the bytes that an agent last measured in the sandboxes of its executors.
func DiskUsed(w *World, agent *mesostest.Agent) (sum int64) {
	w.Helper()
	resp, err := http.Get("http://" + agent.Address() + "/monitor/statistics")
	require.NoError(w, err)
	defer resp.Body.Close()
	var executors []struct {
		Statistics struct {
			DiskUsed int64 `json:"disk_used_bytes"`
		}
	}
	require.NoError(w, json.NewDecoder(resp.Body).Decode(&executors))
	for _, e := range executors {
		sum += e.Statistics.DiskUsed
	}
	return sum
}

// LastTask returns the last task of a job's newest run.
func (w *World) LastTask(job string) *api.Task {
	w.Helper()
	page, err := w.Runs(w.Ctx, job, client.RunFilter{Limit: 1})
	require.NoError(w, err)
	task, err := w.Client.Task(w.Ctx, page.Items[0].Task)
	require.NoError(w, err)
	return task
}

// CreateStopFile makes a main process exit that waits for that file. The task may end before the command does.
func (w *World) CreateStopFile(instance string) {
	w.Helper()
	if r := w.CLI("exec", instance, "--", "sh", "-c", ": > stop"); r.Code != 0 {
		require.Contains(w, r.Stderr, "and the command with it")
	}
}

// ContainerOf returns the sandbox of a task's container, which has one folder for each of its tasks.
func ContainerOf(t *api.Task) string {
	return strings.TrimSuffix(t.Sandbox, "/"+t.ID)
}

// Processes returns the pids of a job's tasks on this machine, by task.
func (w *World) Processes(job string) map[string]int {
	w.Helper()
	all := map[string]int{}
	entries, err := os.ReadDir("/proc")
	require.NoError(w, err)
	for _, e := range entries {
		environ, err := os.ReadFile(filepath.Join("/proc", e.Name(), "environ"))
		if err != nil || !bytes.Contains(environ, []byte("PERIGEE_JOB="+job+"\x00")) {
			continue
		}
		args, _ := os.ReadFile(filepath.Join("/proc", e.Name(), "cmdline"))
		if !bytes.HasPrefix(args, []byte("sleep")) {
			continue
		}
		for _, v := range bytes.Split(environ, []byte{0}) {
			if task, ok := bytes.CutPrefix(v, []byte("PERIGEE_TASK=")); ok {
				pid := 0
				require.NoError(w, json.Unmarshal([]byte(e.Name()), &pid))
				all[string(task)] = pid
				require.True(w, program.IsAlive(pid))
			}
		}
	}
	return all
}

// AllTasks returns a job's tasks, including those that have ended, oldest first.
func (w *World) AllTasks(job string) []api.Task {
	w.Helper()
	page, err := w.Tasks(w.Ctx, client.TaskFilter{Job: job, Ended: true, Limit: 1000})
	require.NoError(w, err)
	return page.Items
}

// AwaitFailure waits until a task of a job has failed, and returns it.
func (w *World) AwaitFailure(job string) api.Task {
	w.Helper()
	var found api.Task
	w.Await(job, "a task fails", func() bool {
		for _, t := range w.AllTasks(job) {
			if t.State == "failed" || t.State == "lost" {
				found = t
				return true
			}
		}
		return false
	})
	return found
}
