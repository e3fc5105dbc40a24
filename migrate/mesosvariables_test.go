package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestReportMesosVariables(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		spec api.Spec
		want []string
	}{
		{api.Spec{Command: "serve $LIBPROCESS_IP $MESOS_SANDBOX $MESOS_MASTER $MESOS_DIRECTORY_2"}, nil},
		{api.Spec{Command: "serve $LIBPROCESS_IP", Network: api.NetworkBridge}, []string{"$LIBPROCESS_IP"}},
		{api.Spec{Args: []string{"-c", "echo ${MESOS_SLAVE_ID} $MESOS_SLAVE_ID"}}, []string{"$MESOS_SLAVE_ID"}},
		{api.Spec{Sidecars: []api.Sidecar{{Command: "ls $MESOS_DIRECTORY"}}}, []string{"$MESOS_DIRECTORY"}},
		{api.Spec{Command: "serve $LIBPROCESS_PORT", Env: map[string]string{"LIBPROCESS_PORT": "1"}}, nil},
		{api.Spec{Command: "export LIBPROCESS_PORT=$PORT1; serve $LIBPROCESS_PORT"}, nil},
		{api.Spec{Command: "cd app\nLIBPROCESS_PORT=1\nserve $LIBPROCESS_PORT"}, nil},
		{api.Spec{Command: "cd ${MESOS_DIRECTORY:-.}"}, nil},
		{api.Spec{Command: "cd ${MESOS_DIRECTORY:-.}; ls $MESOS_DIRECTORY"}, []string{"$MESOS_DIRECTORY"}},
		{api.Spec{Command: `env MESOS_SLAVE_ID="$MESOS_SLAVE_ID" serve`}, []string{"$MESOS_SLAVE_ID"}},
	} {
		j := &Job{Spec: &c.spec}
		j.ReportMesosVariables()
		require.Equal(t, c.want, j.subjects(Decide))
	}
}
