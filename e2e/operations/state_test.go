package operations

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

const stateCron = `
job: JOB
kind: cron
command: "true"
resources: {cpus: 0.02, memory: 16MiB, disk: 16MiB}
schedule: {cron: "@every 2s", missed: skip, deadline: 1s}
`

const stateBatch = `
job: JOB
kind: batch
command: exec sleep 3600
resources: {cpus: 0.02, memory: 16MiB, disk: 16MiB}
stop: {grace: 1s}
`

// outlook is the output of `state restore -o json`.
type outlook struct {
	Incarnation string
	SavedTo     string `json:"saved_to"`
	Done        bool
	Outlook     struct {
		Kept                     int
		Killed, Missing, Started []struct{ ID, Name, Note string }
		Crons                    []struct {
			Job         string
			Run, Missed int
		}
	}
}

func TestState_RestoreFromADirectory(t *testing.T) {
	t.Parallel()
	restoreIn(t, "state-file", nil)
}

func TestState_RestoreFromZooKeeper(t *testing.T) {
	t.Parallel()
	require.NoError(t, e2e.Shared.Open())
	server, err := zktest.Start(filepath.Join(e2e.Built.Dir, "zookeeper-state"), zktest.Options{})
	testenv.Require(t, err)
	t.Cleanup(server.Close)
	restoreIn(t, "state-zk", []string{
		"--journal-url", "zk://" + server.Address + "/state", "--journal-session-timeout", "4s",
	})
}

// runningTasks returns the ids of a framework's tasks in Mesos by name. It fails the test if a name has two
// tasks, unless one of them is in outgoing, and then returns that one.
func runningTasks(w *e2e.World, framework string, outgoing ...string) map[string]string {
	w.Helper()
	var response struct {
		GetTasks struct {
			Tasks []struct {
				Name        string
				State       string
				TaskID      struct{ Value string } `json:"task_id"`
				FrameworkID struct{ Value string } `json:"framework_id"`
			}
		} `json:"get_tasks"`
	}
	require.NoError(w, e2e.Shared.Operate(map[string]any{"type": "GET_TASKS"}, &response))
	all := map[string]string{}
	for _, t := range response.GetTasks.Tasks {
		if t.FrameworkID.Value != framework ||
			!slices.Contains([]string{"TASK_STAGING", "TASK_STARTING", "TASK_RUNNING", "TASK_KILLING"}, t.State) {
			continue
		}
		if slices.Contains(outgoing, all[t.Name]) {
			continue
		}
		if !slices.Contains(outgoing, t.TaskID.Value) {
			require.Empty(w, all[t.Name], "%s runs twice: %s and %s", t.Name, all[t.Name], t.TaskID.Value)
		}
		all[t.Name] = t.TaskID.Value
	}
	return all
}

// restoreIn simulates a loss: after a backup, the state changes in many ways, the scheduler is killed,
// and the backup is restored over the newer state.
func restoreIn(t *testing.T, name string, journal []string) {
	require.NoError(t, e2e.Shared.Open())
	ctx, cancel := context.WithTimeout(context.Background(), e2e.TestTimeout)
	defer cancel()
	more := journal
	if journal != nil {
		more = append(slices.Clone(journal), "--new-cluster")
	}
	s, err := e2e.Shared.StartScheduler(ctx, name, more...)
	require.NoError(t, err)
	t.Cleanup(func() {
		end, cancel := context.WithTimeout(context.Background(), e2e.Timeout)
		defer cancel()
		_ = s.End(end, syscall.SIGKILL)
		require.NoError(t, e2e.Shared.TearDown(s.Framework))
	})
	w := e2e.NewWorld(t, s.URL)
	kept, changed, added, batch, tick := w.JobName("kept"), w.JobName("changed"), w.JobName("added"),
		w.JobName("batch"), w.JobName("tick")
	w.Must("deploy", w.JobFile("kept", e2e.SleeperVersion("v1", e2e.FastUpdate)))
	w.Must("deploy", w.JobFile("changed", e2e.SleeperVersion("v1", e2e.FastUpdate)))
	w.Must("deploy", w.JobFile("batch", stateBatch))
	w.Must("deploy", w.JobFile("tick", stateCron))
	run := strings.TrimSpace(w.Must("run", batch, "-o", "json"))
	w.Await(batch, "the run runs", func() bool { return w.GetJob(batch).Tasks.Running == 1 })
	require.NotEmpty(t, run)
	file := filepath.Join(t.TempDir(), "perigee.backup")
	w.Must("state", "backup", file)
	require.Contains(t, w.Must("state", "inspect", file, "--verify"), "a scheduler can load it")
	framework := frameworkOf(t, w.Must("state", "inspect", file, "-o", "json"))
	before := runningTasks(w, framework)
	pids := w.Processes(kept)

	// Change the state in many ways.
	w.Must("scale", kept, "6")
	w.Must("deploy", w.JobFile("changed", e2e.SleeperVersion("v2", e2e.FastUpdate)))
	w.Must("deploy", w.JobFile("added", e2e.SleeperVersion("v1", e2e.FastUpdate)))
	w.Must("run", batch)
	w.AwaitReady(kept, 6)
	w.Await(batch, "another run runs", func() bool { return w.GetJob(batch).Tasks.Running == 2 })
	require.NoError(t, s.End(ctx, syscall.SIGKILL))
	lost := runningTasks(w, framework)
	require.Greater(t, len(lost), len(before))

	// The preview lists exactly the differences.
	restore := []string{"state", "restore", file, "--config", os.DevNull, "--mesos-master", e2e.Shared.Master, "-o",
		"json"}
	if journal == nil {
		restore = append(restore, "--journal", "file://"+filepath.Join(e2e.Built.Dir, "journal-"+name))
	} else {
		restore = append(restore, journal...)
	}
	rejected := w.CLI(append(restore, "--yes")...)
	require.Equal(t, 5, rejected.Code, rejected.Stderr)
	require.Contains(t, rejected.Stderr, "--replace")
	var plan outlook
	for len(plan.Outlook.Crons) == 0 || plan.Outlook.Crons[0].Missed == 0 { // until an instant counts as missed
		require.NoError(t, ctx.Err())
		plan = outlook{}
		require.NoError(t, json.Unmarshal([]byte(w.Must(append(restore, "--replace", "--plan")...)), &plan))
	}
	require.False(t, plan.Done)
	var strays, missing, killed, adopted, gone []string
	for name, id := range lost {
		if before[name] != id && !strings.HasPrefix(name, tick) {
			strays = append(strays, id)
		}
	}
	for name, id := range before {
		if lost[name] != id && !strings.HasPrefix(name, tick) {
			missing = append(missing, id)
		}
	}
	for _, k := range plan.Outlook.Killed {
		if !strings.HasPrefix(k.Name, tick) {
			killed = append(killed, k.ID)
		}
		if strings.Contains(k.Note, "serves until its replacement is ready") {
			require.True(t, strings.HasPrefix(k.Name, changed), k.Name)
			adopted = append(adopted, k.ID)
		}
		require.Equal(t, strings.HasPrefix(k.Name, added), k.Note == "its job is not in the backup", k.Name)
	}
	for _, m := range plan.Outlook.Missing {
		if !strings.HasPrefix(m.Name, tick) {
			gone = append(gone, m.ID)
		}
	}
	require.ElementsMatch(t, strays, killed)
	require.ElementsMatch(t, missing, gone)
	require.Len(t, adopted, 4)
	require.Len(t, gone, 4, "all of what was deployed anew")
	require.Equal(t, 5, plan.Outlook.Kept, "the four that are kept, and the run")

	// Another attempt fails because of bad input and changes nothing. Then the restore succeeds.
	content, err := os.ReadFile(file)
	require.NoError(t, err)
	short := filepath.Join(t.TempDir(), "short.backup")
	require.NoError(t, os.WriteFile(short, content[:len(content)-40], 0o600))
	truncated := w.CLI(append(slices.Replace(slices.Clone(restore), 2, 3, short), "--replace", "--yes")...)
	require.Equal(t, 3, truncated.Code, truncated.Stderr)
	require.Contains(t, truncated.Stderr, "the backup is truncated")
	require.NoError(t, json.Unmarshal([]byte(w.Must(append(restore, "--replace", "--yes")...)), &plan))
	require.True(t, plan.Done)
	require.Contains(t, w.Must("state", "inspect", plan.SavedTo), added, "what was replaced is saved")

	require.NoError(t, s.Start(ctx, strings.TrimPrefix(s.URL, "http://")))
	w.Await(changed, "Mesos runs what the backup wants, each once", func() bool {
		now := runningTasks(w, framework, adopted...)
		want := len(before)
		for name := range before {
			if strings.HasPrefix(name, tick) {
				want--
			}
		}
		have := 0
		for name := range now {
			if !strings.HasPrefix(name, tick) {
				have++
			}
		}
		return have == want && w.GetJob(changed).Tasks.Ready == 4 && len(missingOf(now, missing)) == 0 &&
			!anyOf(now, strays)
	})
	now := runningTasks(w, framework)
	for name, id := range before {
		switch {
		case strings.HasPrefix(name, kept), strings.HasPrefix(name, batch):
			require.Equal(t, id, now[name], "%s continues", name)
		case strings.HasPrefix(name, changed):
			require.True(t, strings.HasPrefix(now[name], plan.Incarnation+"-"), "%s is %s", name, now[name])
		}
	}
	require.Equal(t, pids, w.Processes(kept), "its processes are the same")
	require.NotEqual(t, 0, w.CLI("status", added).Code, "the backup does not know it")
	require.Contains(t, w.Must("event", "list", "--type", "scheduler.*"), "settled")
}

func missingOf(now map[string]string, ids []string) (there []string) {
	for _, id := range now {
		if slices.Contains(ids, id) {
			there = append(there, id)
		}
	}
	return there
}

func anyOf(now map[string]string, ids []string) bool { return len(missingOf(now, ids)) > 0 }

func frameworkOf(t *testing.T, text string) string {
	t.Helper()
	var message struct{ Framework string }
	require.NoError(t, json.Unmarshal([]byte(text), &message))
	require.NotEmpty(t, message.Framework)
	return message.Framework
}
