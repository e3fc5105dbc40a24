package health

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const condition = " if other machines should reach it directly, or else set `private: true` for the port"

func TestParseSocketAddress(t *testing.T) {
	for text, want := range map[string]string{
		"0100007F:0050":                         "127.0.0.1:80",
		"00000000000000000000000001000000:0035": "[::1]:53",
		"0000000000000000FFFF00000100007F:1F90": "127.0.0.1:8080", // as Java binds it
	} {
		require.Equal(t, want, parseSocketAddress(text).String())
	}
}

func TestPortWatcher_ReportsLoopbackUntilItEnds(t *testing.T) {
	t.Parallel()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	port := uint16(conn.LocalAddr().(*net.UDPAddr).Port)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var problems []string
	NewPortWatcher([]Port{{"dns", "udp", port}}, netip.Addr{}, func(problem string) {
		conn.Close()
		if problems = append(problems, problem); problem == "" {
			cancel()
		}
	}).Run(ctx)
	require.Equal(t, []string{fmt.Sprintf("port dns (udp) is unreachable: the program listens only on 127.0.0.1:%d, "+
		"inside its container: make it listen on 0.0.0.0:%[1]d"+condition, port), ""}, problems)
}

func TestPortWatcher_ReportsAPortThatIsNeverBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		var problems []string
		report := func(problem string) { problems = append(problems, problem) }
		NewPortWatcher([]Port{{"http", "tcp", 1}}, netip.Addr{}, report).Run(ctx)
		require.Equal(t, []string{"port http (tcp) is unreachable: nothing listens on 1 inside the container"},
			problems)
	})
}

func TestPortWatcher_InTheAgentsNetwork(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	port := uint16(l.Addr().(*net.TCPAddr).Port)
	problemOn := func(agent string) (problem string) {
		ports := []Port{{"unused", "tcp", 1}, {"http", "tcp", port}}
		NewPortWatcher(ports, netip.MustParseAddr(agent), func(p string) { problem = p }).Check()
		return problem
	}
	require.Equal(t, fmt.Sprintf("port http (tcp) is unreachable: the program listens only on 127.0.0.1:%d, "+
		"the loopback address of its agent: make it listen on 0.0.0.0:%[1]d"+condition, port), problemOn("192.0.2.1"))
	require.Empty(t, problemOn("127.0.0.1"), "the endpoint has that address")
}
