package daemon

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestExecutorOfAnotherProtocol(t *testing.T) {
	t.Parallel()
	require.Contains(t, api.ExecutorSignature, fmt.Sprintf("protocol %d;", api.ProtocolCurrent))
	program, err := os.ReadFile("/proc/self/exe")
	require.NoError(t, err)
	require.False(t, hasOtherProtocol(program))
	signature := []byte(api.ExecutorSignature)
	require.True(t, hasOtherProtocol(bytes.ReplaceAll(program, signature, bytes.ToUpper(signature))))
	require.False(t, hasOtherProtocol([]byte("#!/bin/sh")))
}
