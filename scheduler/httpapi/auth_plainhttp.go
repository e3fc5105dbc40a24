package httpapi

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/execstream"
)

// pathsWithoutCredentials are those whose requests and responses have nothing that could be used again.
var pathsWithoutCredentials = []string{
	"/healthz", "/readyz", api.ExecutorPath, execstream.Path, api.IssuerDiscoveryPath, api.IssuerKeysPath,
}

// SendsCredentialsRemotely reports whether a request or its response may carry credentials beyond loopback. That
// includes the requests that precede a sign-in, so that clients stop before they send a token.
func (s *Server) SendsCredentialsRemotely(r *http.Request) bool {
	from := addressOf(r.RemoteAddr)
	if from.IsLoopback() {
		return false
	}
	if r.Header.Get("Authorization") != "" {
		return true
	}
	// An agent on this machine reaches the API by its public URL, and not through the network.
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	isThisMachine := local != nil && from == addressOf(local.String())
	if isThisMachine && strings.HasPrefix(r.URL.Path, "/v1/executor/") {
		return false
	}
	return !slices.Contains(pathsWithoutCredentials, r.URL.Path) && !isOtherScheduler(s.origin(r), r)
}

// addressOf returns the IP address of host:port, or the zero value.
func addressOf(hostPort string) netip.Addr {
	parsed, _ := netip.ParseAddrPort(hostPort)
	return parsed.Addr().Unmap()
}

// RefusePlainHTTP responds to a request for which SendsCredentialsRemotely is true.
func (s *Server) RefusePlainHTTP(w http.ResponseWriter, advice string) {
	newProblem(http.StatusForbidden, "over plain HTTP, this cluster takes credentials only on loopback: use "+
		"127.0.0.1 on the scheduler's machine, or %s", advice).withKind("forbidden").write(w)
}

// RefuseUntilLoaded responds to a request that cannot be judged without the state.
func (s *Server) RefuseUntilLoaded(w http.ResponseWriter) { errTokensNotLoaded().write(w) }
