package zookeeper

import (
	"io"
	"strings"
	"time"
)

const (
	// probeTimeout limits the request of Probe. It outlasts a JVM's garbage collection, and its first TLS handshake.
	probeTimeout = 5 * time.Second
	// diagnosisTimeout limits a request without TLS that only adds detail to an error.
	diagnosisTimeout = 500 * time.Millisecond
)

// diagnose finds out why a server grants no session.
func diagnose(server string, tls TLS) string {
	timeout := diagnosisTimeout
	if tls.Enabled {
		timeout = probeTimeout
	}
	response, _ := requestStatus(server, tls, diagnosisTimeout, timeout)
	return explainStatus(response, tls)
}

// explainStatus interprets the response of a server that serves no client.
func explainStatus(response string, tls TLS) string {
	switch {
	case strings.Contains(response, "Mode: read-only"):
		return "is in read-only mode: it has lost quorum"
	case strings.Contains(response, "not currently serving requests"):
		return "does not serve requests: it has lost quorum, or is still starting"
	case strings.Contains(response, "Mode: "):
		return "is serving now; if it keeps closing our connections, see its log, " +
			"and maxClientCnxns in its configuration"
	case response != "":
		return "gives no session: has it lost touch with the other servers?"
	case tls.Enabled: // TLS 1.3 rejects a client only after the handshake
		return "accepts TLS but does not respond (is the client certificate missing, or not trusted there?)"
	}
	return "accepts connections but does not respond (not ZooKeeper, a port for TLS, or one that hangs?)"
}

// Server is the status that a server reports.
type Server struct {
	Address string
	Version string // "" if unknown
	Mode    string // standalone, leader, follower or observer; "" if unknown
	Problem string // why it serves no clients; "" if it does
}

// Probe returns the status of a server, given as host:port.
func Probe(address string, tls TLS) Server {
	s := Server{Address: address}
	response, err := requestStatus(address, tls, probeTimeout, probeTimeout)
	if err != nil {
		s.Problem = rootCause(err)
		return s
	}
	for line := range strings.Lines(response) {
		if version, ok := strings.CutPrefix(line, "Zookeeper version: "); ok {
			version, _, _ = strings.Cut(strings.TrimSpace(version), "-")
			s.Version, _, _ = strings.Cut(version, ",")
		}
		if mode, ok := strings.CutPrefix(line, "Mode: "); ok {
			s.Mode = strings.TrimSpace(mode)
		}
	}
	if s.Mode == "" && !strings.Contains(response, "not in the whitelist") || s.Mode == "read-only" {
		s.Problem = explainStatus(response, tls)
	}
	return s
}

// requestStatus sends "srvr", the four-letter word that servers respond to by default, even if they serve no clients.
// It returns as much of the response as arrives before the timeout.
func requestStatus(server string, tls TLS, dialTimeout, timeout time.Duration) (string, error) {
	c, err := tls.dial(server, dialTimeout, timeout)
	if err != nil {
		return "", err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
		return "", err
	}
	_, _ = io.WriteString(c, "srvr")                     // after an error, there is no response
	response, _ := io.ReadAll(io.LimitReader(c, 16<<10)) // a partial response is useful, too
	return string(response), nil
}
