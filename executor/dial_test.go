package executor

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// A server that binds to the agent's address, as apps of Marathon do with $HOST, must pass its check.
func TestDial_FallsBackToTheAgentsAddress(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.7:0")
	require.NoError(t, err)
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	run := &task{shared: &shared{container: new(containerSetup)}}
	run.config.Agent.Endpoint = "127.0.0.7:5051"
	conn, err := run.dial(t.Context(), "127.0.0.1:"+port)
	require.NoError(t, err)
	defer conn.Close()
	require.Equal(t, l.Addr().String(), conn.RemoteAddr().String())
}
