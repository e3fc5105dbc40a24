package mesos

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
)

func TestExecutorCommand_PassesUpTo64KiBOfAuthorities(t *testing.T) {
	t.Parallel()
	pem, err := os.ReadFile(tlstest.NewAuthority(t, t.TempDir()).File)
	require.NoError(t, err)
	environment := func(size int) map[string]string {
		secure, err := libprocess.New(string(pem) + strings.Repeat("\n", size-len(pem)))
		require.NoError(t, err)
		env := map[string]string{}
		for _, v := range executorCommand(ExecutorOptions{SHA256: testSHA}, secure).Environment.Variables {
			env[v.Name] = v.GetValue()
		}
		return env
	}
	require.Len(t, environment(64 << 10)[agentCA], 64<<10)
	beyond := environment(64<<10 + 1)
	require.NotContains(t, beyond, agentCA)
	require.Equal(t, "1", beyond[agentTLS], "the executor still uses TLS, with its machine's trust store")
}
