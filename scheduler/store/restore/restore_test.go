package restore

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
)

var backupTime = time.Date(2027, 3, 1, 2, 0, 0, 0, time.UTC)

// world is a state that a test builds.
type world struct {
	*testing.T
	*contents.State
}

func newWorld(t *testing.T) *world {
	w := &world{t, new(contents.State)}
	w.put(record.KeyCluster, &record.Cluster{Incarnation: "abcd", FrameworkId: "f-1", SequenceThrough: 20_000,
		RecordVersion: record.Version})
	w.put(record.KeyLeader, &record.Leader{Scheduler: "s1"})
	w.put(record.RecorderKey("s1"), &record.Recorder{Address: "s1", Through: 5000})
	return w
}

func (w *world) put(key string, m proto.Message) {
	b, err := proto.Marshal(m)
	require.NoError(w, err)
	w.Put(key, b)
}

// job adds a job with one deploy.
func (w *world) job(name, spec string, change ...func(*record.Job)) string {
	j := &record.Job{Key: name, Deploy: 1, LastDeploy: 1, Stable: 1, Revision: 4, DecidedThrough: backupTime.Unix()}
	for _, c := range change {
		c(j)
	}
	w.put(record.JobKey(name), j)
	w.put(record.DeployKey(name, 1),
		&record.Deploy{Job: name, Number: 1, State: record.DeployState_DEPLOY_STATE_SUCCEEDED,
			Spec: fmt.Appendf(nil, `{"job":%q,%s,"command":"x","resources":{"cpus":0.1,"memory":"16MiB"}}`,
				name, spec)})
	return name
}

func (w *world) task(id, job string, state record.TaskState, change ...func(*record.Task)) {
	t := &record.Task{Id: id, Job: job, Deploy: 1, State: state, Agent: "a1", Host: "h1", Attempt: 1}
	for _, c := range change {
		c(t)
	}
	w.put(record.TaskKey(id), t)
}

func instance(n uint32) func(*record.Task) { return func(t *record.Task) { t.Instance = n } }

func (w *world) restoredState() *contents.State {
	w.Helper()
	after, events, err := Begin(w.State, core.Restoration{
		Incarnation: "efgh", At: backupTime.UnixMilli(), By: "ann", Index: 77, MadeAt: backupTime.UnixMilli(),
	})
	require.NoError(w, err)
	pending := 0
	for _, m := range w.Decoded() {
		if t, ok := m.(*record.Task); ok && t.State == record.TaskState_TASK_STATE_PENDING {
			pending++
		}
	}
	require.Len(w, events, 1+2*pending)
	require.Equal(w, "scheduler.restored", events[0].Type)
	require.NoError(w, contents.Verify(after))
	return after
}

func get[T any, M interface {
	*T
	proto.Message
}](t *testing.T, s *contents.State, key string) M {
	t.Helper()
	m := M(new(T))
	require.NotNil(t, s.Get(key), key)
	require.NoError(t, proto.Unmarshal(s.Get(key), m))
	return m
}

const service = `"kind":"service","instances":3,"ready":{"after":"0s"}`

func TestBegin_MigratesTheBackupOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.put(record.KeyCluster, &record.Cluster{Incarnation: "abcd"})
	w.task("abcd-000001", w.job("web/prod/shop", service), record.TaskState_TASK_STATE_RUNNING)
	after := w.restoredState()
	require.EqualValues(t, record.Version, after.Cluster().RecordVersion)
	require.EqualValues(t, 16, get[record.Task](t, after, record.TaskKey("abcd-000001")).Memory)
	require.Zero(t, w.Cluster().RecordVersion, "the backup is unchanged")
}

func TestBegin_AvoidsIDsOfLostIncarnation(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	shop := w.job("web/prod/shop", service, func(j *record.Job) { j.Instances, j.LastDeploy = 2, 1 })
	w.task("abcd-000001", shop, record.TaskState_TASK_STATE_RUNNING)
	w.task("abcd-000002", shop, record.TaskState_TASK_STATE_PENDING, instance(1))
	load := w.job("etl/prod/load", `"kind":"batch"`)
	w.put(record.RunKey(load, "r1"), &record.Run{
		Job: load, Id: "r1", Deploy: 1, State: record.RunState_RUN_STATE_ACTIVE, Task: "abcd-000003",
	})
	w.task("abcd-000003", load, record.TaskState_TASK_STATE_PENDING, func(t *record.Task) { t.Run = "r1" })
	// Data of a newer version: a field of a job, and a record of an unknown kind.
	future := protowire.AppendString(protowire.AppendTag(nil, 900, protowire.BytesType), "from the future")
	w.Put(record.JobKey(shop), append(w.Get(record.JobKey(shop)), future...))
	w.Put("zebra/1", []byte{0xff, 0, 7})
	before := w.Clone()

	after := w.restoredState()
	cluster := after.Cluster()
	require.Equal(t, "efgh", cluster.Incarnation)
	require.Equal(t, "f-1", cluster.FrameworkId)
	require.True(t, cluster.Unsettled)
	require.Greater(t, cluster.SequenceThrough, uint64(1_000_000))
	require.Equal(t, "abcd", cluster.Restores[0].Incarnation)
	require.Nil(t, after.Get(record.KeyLeader))
	require.Nil(t, after.Get(record.RecorderKey("s1")), "history of the lost incarnation does not belong to this one")
	job := get[record.Job](t, after, record.JobKey(shop))
	require.Equal(t, uint32(200), job.DeployFloor)
	require.Greater(t, job.Revision, uint64(1_000_000))
	require.True(t, bytes.Contains(after.Get(record.JobKey(shop)), []byte("from the future")),
		"fields of newer versions survive")
	require.Equal(t, []byte{0xff, 0, 7}, after.Get("zebra/1"), "and so do records")
	require.Equal(t, w.Get(record.TaskKey("abcd-000001")), after.Get(record.TaskKey("abcd-000001")),
		"what runs keeps its id")
	for _, id := range []string{"abcd-000002", "abcd-000003"} {
		require.Equal(t, record.TaskState_TASK_STATE_KILLED, get[record.Task](t, after, record.TaskKey(id)).State,
			"a pending task may have been launched under its id since")
	}
	renamed := get[record.Run](t, after, record.RunKey(load, "r1")).Task
	require.Equal(t, "r1", get[record.Task](t, after, record.TaskKey(renamed)).Run)
	require.Equal(t, "efgh", core.IncarnationOf(renamed))
	for key, value := range before.Records("") {
		require.Equal(t, value, w.Get(key), "the backup's state stays as it is")
	}

	// If nothing was deployed since, another restore skips further deploy numbers.
	second, _, err := Begin(after, core.Restoration{Incarnation: "ijkl", At: backupTime.UnixMilli()})
	require.NoError(t, err)
	require.Equal(t, uint32(300), get[record.Job](t, second, record.JobKey(shop)).DeployFloor)
	require.Equal(t, map[string]bool{"abcd": true, "efgh": true, "ijkl": true, "mnop": true},
		Incarnations(second, &MesosView{Tasks: []MesosTask{{ID: "mnop-000001"}}}))

	fresh, _, err := Begin(w.State, core.Restoration{Incarnation: "efgh", NewFramework: true})
	require.NoError(t, err)
	require.Empty(t, fresh.Cluster().FrameworkId)
	w.Delete(record.KeyCluster)
	_, _, err = Begin(w.State, core.Restoration{Incarnation: "efgh"})
	require.ErrorContains(t, err, `there is no record "cluster"`)
}

func names(tasks []Task) (all []string) {
	for _, t := range tasks {
		all = append(all, t.Name)
	}
	return all
}

func TestPredict_Tasks(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	shop := w.job("web/prod/shop", service, func(j *record.Job) { j.Instances = 4 })
	for i := range uint32(4) {
		w.task(fmt.Sprintf("abcd-00000%d", i), shop, record.TaskState_TASK_STATE_RUNNING, instance(i),
			func(t *record.Task) {
				t.Agent = []string{"a1", "a1", "a2", "gone"}[i]
			})
	}
	load := w.job("etl/prod/load", `"kind":"batch"`)
	w.put(record.RunKey(load, "r1"), &record.Run{
		Job: load, Id: "r1", Deploy: 1, State: record.RunState_RUN_STATE_ACTIVE, Task: "abcd-00000r",
	})
	w.task("abcd-00000r", load, record.TaskState_TASK_STATE_RUNNING, func(t *record.Task) { t.Run = "r1" })
	view := &MesosView{
		Agents: map[string]string{"a1": "host1", "a2": "host2"},
		Ended:  map[string]string{"abcd-00000r": "FINISHED"},
		Tasks: []MesosTask{
			{ID: "abcd-000000", Name: "web/prod/shop/0", Agent: "a1", State: core.MesosRunning},
			{ID: "abcd-000002", Name: "web/prod/shop/2", Agent: "a2", State: core.MesosUnreachable},
			{ID: "abcd-00000z", Name: "web/prod/shop/1", Agent: "a2", State: core.MesosRunning},
			{ID: "abcd-00000y", Name: "web/prod/other/0", Agent: "a1", State: core.MesosStaging},
		},
	}
	o, err := Predict(w.restoredState(), core.Config{}, view, backupTime)
	require.NoError(t, err)
	require.Equal(t, 2, o.Kept)
	require.Equal(t, []Task{
		{ID: "abcd-00000y", Name: "web/prod/other/0", Host: "host1", Note: "its job is not in the backup"},
		{ID: "abcd-00000z", Name: "web/prod/shop/1", Host: "host2"}}, o.Killed)
	require.Equal(t, []Task{
		{ID: "abcd-000001", Name: "web/prod/shop/1", Host: "h1"},
		{
			ID:   "abcd-000003",
			Name: "web/prod/shop/3",
			Host: "h1",
			Note: "its agent is not registered: replaced under its job's policy for unreachable tasks",
		},
		{ID: "abcd-00000r", Name: "etl/prod/load/r1", Host: "h1",
			Note: "ended since the backup, according to Mesos: finished; " +
				"the restored scheduler does not get this result, and counts it as interrupted"}}, o.Missing)
	require.Equal(t, []string{"etl/prod/load/r1", "web/prod/shop/1"}, names(o.Started))

	offline, err := Predict(w.restoredState(), core.Config{}, nil, backupTime)
	require.NoError(t, err)
	require.Empty(t, offline.Killed)
	require.Empty(t, offline.Started)
}

func TestPredict_CronsDeploysAndTimedActions(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	now := backupTime.Add(6*time.Hour + 10*time.Second) // 10 s after a cron instant
	w.job("etl/prod/skips", `"kind":"cron","schedule":{"cron":"0 * * * *","missed":"skip"}`)
	w.job("etl/prod/once", `"kind":"cron","schedule":{"cron":"30 * * * *","missed":"once"}`)
	w.job("etl/prod/all",
		`"kind":"cron","schedule":{"cron":"15 * * * *","missed":"all","max_missed":4,"overlap":"allow","max_runs":10}`)
	w.job("etl/prod/paused", `"kind":"cron","schedule":{"cron":"0 * * * *"}`, func(j *record.Job) { j.Paused = true })
	scaled := w.job("web/prod/scaled", service, func(j *record.Job) {
		j.Instances = 2
		j.Timed = []*record.Timed{
			{
				Action:    record.TimedAction_TIMED_ACTION_SCALE,
				Until:     backupTime.Add(time.Hour).UnixMilli(),
				Instances: 1,
				By:        "ann",
			},
		}
	})
	w.task("abcd-000001", scaled, record.TaskState_TASK_STATE_RUNNING)
	w.task("abcd-000002", scaled, record.TaskState_TASK_STATE_RUNNING, instance(1))
	deploying := func(job string, paused bool) {
		job = w.job(job, service, func(j *record.Job) { j.Instances, j.Paused = 1, paused })
		d := get[record.Deploy](t, w.State, record.DeployKey(job, 1))
		d.State = record.DeployState_DEPLOY_STATE_IN_PROGRESS
		w.put(record.DeployKey(job, 1), d)
		w.put(record.RolloutKey(job), &record.Rollout{
			Job:        job,
			Deploy:     1,
			Phase:      record.RolloutPhase_ROLLOUT_PHASE_MOVING,
			StepAt:     backupTime.UnixMilli(),
			ProgressAt: backupTime.UnixMilli(),
		})
	}
	deploying("web/prod/moving", false)
	deploying("web/prod/paused", true)
	w.put(record.WebhookKey("abcd-00000w"), &record.Webhook{Id: "abcd-00000w", Team: "*", Url: "http://h"})
	view := &MesosView{Agents: map[string]string{"a1": "h1"}, Tasks: []MesosTask{
		{ID: "abcd-000001", Name: "web/prod/scaled/0", Agent: "a1", State: core.MesosRunning},
		{ID: "abcd-000002", Name: "web/prod/scaled/1", Agent: "a1", State: core.MesosRunning}}}
	o, err := Predict(w.restoredState(), core.Config{}, view, now)
	require.NoError(t, err)
	require.Equal(t, []Cron{{Job: "etl/prod/all", Run: 4, Missed: 2}, {Job: "etl/prod/once", Run: 1, Missed: 5},
		{Job: "etl/prod/skips", Run: 1, Missed: 5}}, o.Crons, "06:00 is ten seconds ago: it is on time")
	require.Equal(t, []Deploy{{Job: "web/prod/moving", Deploy: 1, Phase: "moving"},
		{Job: "web/prod/paused", Deploy: 1, Phase: "paused"}}, o.Deploys)
	require.Equal(t, 1, o.Webhooks)
	require.Equal(t, 1, o.Kept)
	require.Equal(t, []string{"web/prod/scaled/1"}, names(o.Stopped))
	require.Equal(t, "scaled down to 1", o.Stopped[0].Note)
	var types []string
	for _, c := range o.Changes {
		types = append(types, c.Job+" "+c.Type)
	}
	require.Contains(t, types, "web/prod/scaled job.reverted")
}

func TestBegin_AnnouncesTheNewIDOfAPendingTask(t *testing.T) {
	w := newWorld(t)
	w.task("abcd-000001", w.job("web/prod/shop", `"kind":"service"`), record.TaskState_TASK_STATE_PENDING)
	after, events, err := Begin(w.State, core.Restoration{Incarnation: "efgh"})
	require.NoError(t, err)
	require.Len(t, events, 3)
	ended, added := events[1], events[2]
	require.Equal(t, []string{"task.killed", "killed", "abcd-000001"}, []string{ended.Type, ended.State, ended.Task})
	require.Equal(t, "task.pending", added.Type)
	require.NotNil(t, after.Get(record.TaskKey(added.Task)))
}

func TestBegin_KeepsTheKeysOfTasksExceptInACopy(t *testing.T) {
	w := newWorld(t)
	secret := []byte("the first secret")
	original := &record.Cluster{Incarnation: "abcd", Secret: secret}
	w.put(record.KeyCluster, original)
	task := &record.Task{Id: "abcd-000001", ServesExec: true}
	for _, incarnation := range []string{"efgh", "ijkl"} {
		for _, r := range []core.Restoration{{Copy: true}, {NewFramework: true}} {
			copied, _, err := Begin(w.State, r)
			require.NoError(t, err)
			require.NotContains(t, string(copied.Get(record.KeyCluster)), string(secret))
			require.True(t, core.HasLostKeys(copied.Cluster(), task))
		}
		var err error
		w.State, _, err = Begin(w.State, core.Restoration{Incarnation: incarnation})
		require.NoError(t, err)
		restored := w.Cluster()
		require.Empty(t, restored.Secret, "sessions and new tasks get a new one")
		require.Equal(t, core.TaskKey(original, task.Id), core.TaskKey(restored, task.Id))
		require.Equal(t, core.ExecKey(original, task.Id), core.ExecKey(restored, task.Id))
		require.False(t, core.HasLostKeys(restored, task))
	}
}
