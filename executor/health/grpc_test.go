package health

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

func callGRPC(t *testing.T, address string, g api.GRPCCheck) error {
	_, g.Port, _ = net.SplitHostPort(address)
	c, err := NewChecker(Options{Health: api.Health{GRPC: &g, Timeout: api.Duration(time.Minute)}})
	require.NoError(t, err)
	return c.checkOnce(t.Context()).Err
}

// etcd serves the health protocol with grpc-go.
func TestGRPC_RealServer(t *testing.T) {
	t.Parallel()
	plain, secure, peer := testport.Address(t), testport.Address(t), "http://"+testport.Address(t)
	etcd := exec.CommandContext(t.Context(), testenv.File(t, "/usr/bin/etcd"), "--data-dir", t.TempDir(), "--auto-tls",
		"--listen-client-urls", "http://"+plain+",https://"+secure, "--advertise-client-urls", "http://"+plain,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
	require.NoError(t, etcd.Start())
	t.Cleanup(func() { _ = etcd.Wait() })
	require.Eventually(t, func() bool { return callGRPC(t, plain, api.GRPCCheck{}) == nil },
		2*time.Minute, 50*time.Millisecond)
	require.NoError(t, callGRPC(t, secure, api.GRPCCheck{TLS: true}))
	require.EqualError(t, callGRPC(t, plain, api.GRPCCheck{Service: "shop"}),
		"gRPC "+plain+" shop: NOT_FOUND: the server does not know this service")
	require.ErrorContains(t, callGRPC(t, secure, api.GRPCCheck{}), "whether it needs tls")
}

func TestGRPC_Failures(t *testing.T) {
	t.Parallel()
	const serving = "\x00\x00\x00\x00\x02\x08\x01"
	for _, c := range []struct{ body, status, want string }{
		{"\x00\x00\x00\x00\x02\x08\x02", "0", "NOT_SERVING"},
		{"\x00\x00\x00\x00\x00", "0", ": UNKNOWN"},
		{serving[:6], "0", "not one uncompressed message"},
		{serving, "14", "status 14 (no database)"},
		{"", "12", "UNIMPLEMENTED"},
		{"hello", "", "not gRPC: HTTP status 200"},
		{strings.Repeat("x", maxResponse), "0", "no valid HTTP/2 response"},
	} {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			w.Header().Set(http.TrailerPrefix+"Filler", strings.Repeat("~", maxFrameSize)) // forces a CONTINUATION
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", c.status)
			w.Header().Set(http.TrailerPrefix+"Grpc-Message", "no%20database")
			_, _ = io.WriteString(w, c.body)
		}))
		server.EnableHTTP2 = true
		server.StartTLS()
		t.Cleanup(server.Close)
		require.ErrorContains(t, callGRPC(t, server.Listener.Addr().String(), api.GRPCCheck{TLS: true}), c.want)
	}
}

func TestReadFrame_RemovesPaddingAndPriority(t *testing.T) {
	t.Parallel()
	sent := frame{frameHeaders, flagPadded | flagPriority, requestStream, []byte("\x02-----block..")}
	got, err := readFrame(bytes.NewReader(sent.appendTo(nil)))
	require.NoError(t, err)
	require.Equal(t, "block", string(got.payload))
	sent.payload[0] = 200
	_, err = readFrame(bytes.NewReader(sent.appendTo(nil)))
	require.ErrorIs(t, err, errNotHTTP2)
}

func TestServingError_SkipsUnknownFields(t *testing.T) {
	check := func(message string) error {
		return servingError(append([]byte{0, 0, 0, 0, byte(len(message))}, message...))
	}
	const serving, notServing = "\x08\x01", "\x08\x02"
	const text, number, fixed32 = "\x12\x02" + notServing, "\x18\xff\x01", "\x25abcd"
	require.NoError(t, check(text+number+serving+fixed32))
	require.EqualError(t, check(serving+notServing), "NOT_SERVING")
	require.EqualError(t, check(text), "UNKNOWN")
	require.EqualError(t, check(serving+"\x12\x09cut"), "the response is not a HealthCheckResponse")
}
