package restore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// databaseAt returns a state of a release that records no openings. Its database runs the given deploy.
func databaseAt(t *testing.T, deploy uint32, version string) *world {
	w, task := newWorld(t), core.TaskID("abcd", 10*uint64(deploy))
	spec := `"kind":"service","env":{"V":%q},"volumes":[{"name":"data","path":"data","size":"10MiB"}]`
	w.job(dbJob, fmt.Sprintf(spec, version), func(j *record.Job) {
		j.Instances, j.Deploy, j.LastDeploy, j.Stable = 1, deploy, deploy, deploy
	})
	d := recordOf[*record.Deploy](w.State, record.DeployKey(dbJob, 1))
	d.Number = deploy
	w.put(record.DeployKey(dbJob, deploy), d)
	w.task(task, dbJob, record.TaskState_TASK_STATE_RUNNING, func(t *record.Task) { t.Deploy = deploy })
	w.put(record.VolumeKey(dbJob, "abcd-000002"), &record.Volume{Id: "abcd-000002", Job: dbJob, Name: "data",
		State: record.VolumeState_VOLUME_STATE_READY, Agent: "a1", Host: "h1", Task: task})
	return w
}

func TestKeep_OpeningsByAnotherSpec(t *testing.T) {
	t.Parallel()
	backup, later := databaseAt(t, 1, "v1"), databaseAt(t, 2, "v2")
	after, kept := backup.restoreOver(later)
	require.Contains(t, kept, "data of "+dbJob+"/0 by deploy 2")
	out, err := Predict(after.State, core.Config{}, &MesosView{Agents: map[string]string{"a1": "h1"}}, backupTime)
	require.NoError(t, err)
	require.Empty(t, out.Started)
	require.Len(t, out.Waiting, 1)
	require.Contains(t, out.Waiting[0].Note, "perigee volume accept abcd-000002")

	_, kept = backup.restoreOver(after)
	require.Contains(t, kept, "by deploy 2", "a second restore")

	later.Delete(record.TaskKey(core.TaskID("abcd", 20)))
	_, kept = backup.restoreOver(later)
	require.Contains(t, kept, "by deploy 2", "the task has ended long ago")
}

func TestKeep_NoOpeningsThatTheBackupMayFollow(t *testing.T) {
	t.Parallel()
	for name, replaced := range map[string]*world{
		"a bounce": databaseAt(t, 3, "v2"), "an older journal": databaseAt(t, 1, "v1"),
	} {
		after, kept := databaseAt(t, 2, "v2").restoreOver(replaced)
		require.Empty(t, kept, name)
		require.Equal(t, []string{dbJob + "/0"}, after.started(backupTime), name)
	}
}
