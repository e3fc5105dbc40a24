package executor_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEnvironment_HasTheAgentsIPUnlessTheJobSetsOne(t *testing.T) {
	t.Parallel()
	agent := option{env: []string{"LIBPROCESS_IP=127.0.0.7"}}
	d := definition("echo $LIBPROCESS_IP")
	require.Equal(t, "127.0.0.7\n", start(t, d, agent).output())
	d.Spec.Env = map[string]string{"LIBPROCESS_IP": "0.0.0.0"}
	require.Equal(t, "0.0.0.0\n", start(t, d, agent).output())
}
