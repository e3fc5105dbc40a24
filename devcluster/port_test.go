package devcluster

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/listener"
)

func TestPort_StaysReservedWhileItsServerIsDown(t *testing.T) {
	t.Parallel()
	peer, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer peer.Close()

	for _, address := range []string{"127.0.0.1:0", "127.0.0.2:0", "localhost:0", "0.0.0.0:0", ":0"} {
		var c Cluster
		l, err := c.bind(address)
		require.NoError(t, err, address)
		_, err = c.bind(l.Addr().String())
		require.ErrorIs(t, err, syscall.EADDRINUSE, "a second server on %s", address)
		local, err := net.ResolveTCPAddr("tcp", addrOf(l))
		require.NoError(t, err)
		require.NoError(t, l.Close())

		l, err = listener.Listen(local.String())
		require.NoError(t, err, "a restart on %s", address)
		require.NoError(t, l.Close())
		outgoing := net.Dialer{LocalAddr: local}
		_, err = outgoing.Dial("tcp", peer.Addr().String())
		require.ErrorIs(t, err, syscall.EADDRINUSE, "an outgoing connection from %s", address)
		require.NoError(t, c.Close())
	}
}
