package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// FuzzDecode decodes records that may be damaged. It must return an error or a record that survives
// another round trip.
func FuzzDecode(f *testing.F) {
	task := &record.Task{Id: "abcd-000001", Job: "web/prod/site", State: record.TaskState_TASK_STATE_RUNNING,
		Ports:    []uint32{31000},
		PlacedOn: map[string]string{"rack": "r1"}}
	for key, m := range map[string]proto.Message{
		record.TaskKey(task.Id):              task,
		record.JobKey("web/prod/site"):       &record.Job{Key: "web/prod/site", Instances: 2},
		record.RunKey("ci/prod/build", "x"):  &record.Run{Parameters: map[string]string{"a": "b"}},
		record.KeyCluster:                    &record.Cluster{Incarnation: "abcd"},
		record.DeployKey("web/prod/site", 3): &record.Deploy{Spec: []byte("{}")},
		record.IdempotencyKey("k"):           &record.IdempotentReply{Body: []byte("x")},
	} {
		b, err := proto.Marshal(m)
		require.NoError(f, err)
		f.Add(key, b)
	}
	f.Add("future/thing", []byte("anything"))
	f.Fuzz(func(t *testing.T, key string, value []byte) {
		m, err := Decode(key, value)
		if err != nil || m == nil {
			return
		}
		b, err := proto.Marshal(m)
		require.NoError(t, err)
		second, err := Decode(key, b)
		require.NoError(t, err)
		require.True(t, proto.Equal(m, second))
		if task, ok := m.(*record.Task); ok {
			task.Moments()
			require.True(t, proto.Equal(task, task.Copy()))
		}
	})
}
