package migrate

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Core's tests migrate instances, groups, secrets and workflows, and then check what the next leader does.

const site = "web/prod/site"

var now = time.Date(2026, 11, 21, 1, 30, 0, 0, time.UTC)

type records map[string]record.Message

// stateWith returns a state of version 0 with a job whose first deploy has a spec.
func stateWith(spec string, more records) records {
	all := records{
		record.KeyCluster:   &record.Cluster{},
		record.KeyLeader:    &record.Leader{ElectedAt: 20},
		record.JobKey(site): &record.Job{Key: site, Deploy: 1, Instances: 2, CreatedAt: 10},
		record.DeployKey(site, 1): &record.Deploy{Job: site, Number: 1,
			State: record.DeployState_DEPLOY_STATE_SUCCEEDED, Spec: []byte(`{"job":"` + site + `",` + spec + `}`)},
	}
	maps.Copy(all, more)
	return all
}

// after returns the state after the first n changes of its migration, and how many changes are left.
func (before records) after(t *testing.T, n int) (records, int) {
	changes, err := State(before[record.KeyCluster].(*record.Cluster), maps.All(before), now.UnixMilli())
	require.NoError(t, err)
	n = min(n, len(changes))
	all := maps.Clone(before)
	for _, w := range slices.Concat(changes[:n]...) {
		all[w.Key] = w.Record
		if w.Record == nil {
			delete(all, w.Key)
		}
	}
	return all, len(changes) - n
}

// migrated returns the migrated state, which must be the same wherever a leader is interrupted.
func (before records) migrated(t *testing.T) records {
	_, total := before.after(t, 0)
	want, _ := before.after(t, total)
	require.EqualValues(t, record.Version, want[record.KeyCluster].(*record.Cluster).RecordVersion)
	for n := range total + 1 {
		interrupted, left := before.after(t, n)
		got, extra := interrupted.after(t, left)
		require.Zero(t, extra)
		require.True(t, maps.EqualFunc(want, got, proto.Equal), "after %d changes", n)
	}
	return want
}

func TestState_RejectsALaterVersion(t *testing.T) {
	_, err := State(&record.Cluster{RecordVersion: record.Version + 1}, maps.All(records{}), 0)
	require.ErrorContains(t, err, "use the release that wrote it")
}

func TestState_DropsLeftovers(t *testing.T) {
	leftovers := records{
		record.KeySuspect:                    &record.Quarantine{At: 19},
		record.InstanceKey("web/prod/x", 0):  &record.Instance{Job: "web/prod/x"},
		record.InstanceKey(site, 0):          &record.Instance{Job: site, Served: 1, JobCreatedAt: 9},
		record.AcceptedKey("web/prod/x", 1):  &record.AcceptedRuns{Job: "web/prod/x", Sequence: 1},
		record.AcceptedKey(site, 2):          &record.AcceptedRuns{Job: site, Sequence: 2, Runs: []*record.Run{{}}},
		record.ReplyChunkKey("ann/gone", 1):  &record.IdempotentReply{At: 5},
		record.ReplyChunkKey("ann/build", 2): &record.IdempotentReply{At: 4},
	}
	kept := stateWith(`"kind":"batch"`, records{
		record.IdempotencyKey("ann/build"):   &record.IdempotentReply{At: 5},
		record.ReplyChunkKey("ann/build", 1): &record.IdempotentReply{At: 5},
		record.AcceptedKey(site, 3):          &record.AcceptedRuns{Job: site, Runs: []*record.Run{{Deploy: 1}}},
	})
	maps.Copy(leftovers, kept)
	require.Equal(t, slices.Sorted(maps.Keys(kept)), slices.Sorted(maps.Keys(leftovers.migrated(t))))
}

func TestState_CompletesAServiceOfTheFirstRelease(t *testing.T) {
	before := stateWith(`"kind":"service","resources":{"cpus":2,"memory":"1GiB","disk":"2GiB"}`, records{
		record.TaskKey("t"): &record.Task{Id: "t", Job: site, Deploy: 1, State: record.TaskState_TASK_STATE_RUNNING},
	})
	before[record.DeployKey(site, 1)].(*record.Deploy).State = record.DeployState_DEPLOY_STATE_IN_PROGRESS
	after := before.migrated(t)
	task := after[record.TaskKey("t")].(*record.Task)
	require.Equal(t, []uint32{2000, 1024, 2048}, []uint32{task.Cpus, task.Memory, task.Disk})
	rollout := after[record.RolloutKey(site)].(*record.Rollout)
	require.Equal(t, record.RolloutPhase_ROLLOUT_PHASE_MOVING, rollout.Phase)
	require.Equal(t, now.UnixMilli(), rollout.ProgressAt)
}

func TestState_CompletesAManualRunOfACron(t *testing.T) {
	const spec = `"kind":"cron","schedule":{"cron":"0 * * * *"},"parameters":{"a":{"default":"1"},"b":{"default":"1"}}`
	after := stateWith(spec, records{
		record.RunKey(site, "r"): &record.Run{Job: site, Id: "r", Deploy: 1, CreatedAt: now.UnixMilli(),
			Parameters: map[string]string{"a": "1", "b": "2"}},
	}).migrated(t)
	run := after[record.RunKey(site, "r")].(*record.Run)
	require.Equal(t, []string{"b"}, run.Given)
	require.Equal(t, now.Truncate(time.Hour).Unix(), run.CountsFor)
}

func TestState_RecordsTheZoneOfAnInterval(t *testing.T) {
	const spec = `"kind":"workflow","schedule":{"cron":"0 0 * * *","zone":"Asia/Tokyo"},"tasks":{"a":{}}`
	after := stateWith(spec, records{
		record.RunKey(site, "r"): &record.Run{Job: site, Id: "r", Deploy: 1, Since: 1, Instant: 2},
	}).migrated(t)
	require.Equal(t, "Asia/Tokyo", after[record.RunKey(site, "r")].(*record.Run).Zone)
}

// A repository deploys such a job again, unlike one that a person has removed.
func TestState_RecordsThatAGroupRemovedItsNewJob(t *testing.T) {
	after := stateWith(`"kind":"batch"`, records{
		record.GroupKey("g"): &record.Group{Id: "g", CreatedAt: 7, State: record.DeployState_DEPLOY_STATE_ROLLED_BACK,
			Members: []*record.GroupMember{
				{Job: "web/prod/new", Deploy: 1}, {Job: "web/prod/old", Deploy: 3, Back: 2}}},
	}).migrated(t)
	g := after[record.GroupKey("g")].(*record.Group)
	require.True(t, g.OutcomeFor("web/prod/new").LeftMissing)
	require.False(t, g.OutcomeFor("web/prod/old").LeftMissing)
}

func TestState_KeepsAnOlderClusterOpen(t *testing.T) {
	changes, err := State(&record.Cluster{}, maps.All(records{}), 0)
	require.NoError(t, err)
	require.True(t, changes[len(changes)-1][0].Record.(*record.Cluster).CreatedOpen)
}
