package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestMarkRetiredExecutors(t *testing.T) {
	const digest = 7
	for name, c := range map[string]struct {
		task *record.Task
		want api.ExecutorProtocol
	}{
		"supported":        {&record.Task{Started: true, ServesExec: true, TrustDigest: digest}, api.ProtocolUnversioned},
		"learns no CA":     {&record.Task{Started: true, ServesExec: true}, api.ProtocolRetired},
		"serves no exec":   {&record.Task{Started: true, TrustDigest: digest}, api.ProtocolRetired},
		"has not reported": {&record.Task{ServesExec: true}, 0},
		"has no checks": {
			&record.Task{Started: true, ServesExec: true, TrustDigest: digest, Unchecked: true}, api.ProtocolRetired,
		},
	} {
		s := &snapshot{cluster: &record.Cluster{Secret: []byte("secret"), Trust: &record.Trust{Digest: digest}}}
		j := &job{tasks: []*record.Task{c.task}}
		s.markRetiredExecutors(j)
		require.Equal(t, c.want, j.tasks[0].ExecutorRelease().Protocol, name)
		require.Equal(t, c.want == api.ProtocolRetired, len(s.changes) == 1, name)
	}
}

func TestMarkRetiredExecutors_WithoutACA(t *testing.T) {
	protocol := func(firstVersion string, answersPings bool) api.ExecutorProtocol {
		s := &snapshot{cluster: &record.Cluster{FirstVersion: firstVersion}}
		j := &job{tasks: []*record.Task{{State: record.TaskState_TASK_STATE_RUNNING, Started: true, ServesExec: true,
			AnswersPings: answersPings}}}
		s.markRetiredExecutors(j)
		return j.tasks[0].ExecutorRelease().Protocol
	}
	require.Equal(t, api.ProtocolRetired, protocol("", false))
	require.Equal(t, api.ProtocolUnversioned, protocol("", true))
	require.Equal(t, api.ProtocolUnversioned, protocol("a514cb21", false))
}
