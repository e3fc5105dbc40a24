package zookeeper

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
)

// dialer opens the library's connections, and records details that the library does not report: the granted session
// timeout and why connecting failed.
type dialer struct {
	tls              TLS
	handshakeTimeout time.Duration // how long to wait for a server's first response

	receivedAt atomic.Pointer[time.Time] // when a server last sent data

	mu           sync.Mutex
	timeout      time.Duration          // as granted by the server
	failures     map[string]dialFailure // by server, since the last session or reconnect
	last         net.Conn
	connectingTo string    // the server that last connects to, until it responds
	opened       time.Time // when last was opened
	closed       bool
}

// dialFailure describes the last failed attempt to connect to a server.
type dialFailure struct {
	err         error // nil if the server accepted the connection but granted no session
	diagnosis   string
	diagnosedAt time.Time // when the server was last probed
}

func newDialer(timeout time.Duration, tls TLS) *dialer {
	return &dialer{tls: tls, timeout: timeout, handshakeTimeout: timeout / 3, failures: map[string]dialFailure{}}
}

func (d *dialer) dial(_, address string, timeout time.Duration) (net.Conn, error) {
	c, err := d.tls.dial(address, timeout, d.handshakeTimeout)
	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil {
		d.failures[address] = dialFailure{err: err}
		return nil, err
	}
	if d.failures[address].err != nil {
		delete(d.failures, address)
	}
	if d.closed {
		_ = c.Close()
		return nil, net.ErrClosed
	}
	d.last, d.connectingTo, d.opened = c, address, time.Now()
	return &conn{Conn: c, dialer: d, server: address, openedAt: d.opened}, nil
}

// onNoResponse records that a server did not respond to the connect request.
func (d *dialer) onNoResponse(server string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.connectingTo = ""
	d.markUnresponsive(server)
}

// markUnresponsive records a server that accepts connections but grants no session. The caller holds mu.
func (d *dialer) markUnresponsive(server string) {
	if t, ok := d.failures[server]; !ok || t.err != nil {
		d.failures[server] = dialFailure{}
	}
}

func (d *dialer) sessionTimeout() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.timeout
}

// close closes the connection that the library leaves open after an expiry.
func (d *dialer) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	if d.last != nil {
		_ = d.last.Close()
	}
}

// describeFailures returns the failure of each server that was tried since the last connection, or "" if none was. It
// may block briefly, because it probes servers that accept connections but grant no session.
func (d *dialer) describeFailures() string {
	d.mu.Lock()
	if d.connectingTo != "" && time.Since(d.opened) > diagnosisTimeout {
		d.markUnresponsive(d.connectingTo)
	}
	servers := slices.Sorted(maps.Keys(d.failures))
	d.mu.Unlock()
	var all []string
	for _, server := range servers {
		all = append(all, d.describeFailure(server))
	}
	return strings.Join(all, "; ")
}

// diagnosisTTL is how long a diagnosis is cached.
const diagnosisTTL = 2 * time.Second

func (d *dialer) describeFailure(server string) string {
	d.mu.Lock()
	t := d.failures[server]
	d.mu.Unlock()
	if t.err != nil {
		return server + ": " + rootCause(t.err)
	}
	if time.Since(t.diagnosedAt) > diagnosisTTL {
		t.diagnosis, t.diagnosedAt = diagnose(server, d.tls), time.Now()
		d.mu.Lock()
		if prev, ok := d.failures[server]; ok && prev.err == nil {
			d.failures[server] = t
		}
		d.mu.Unlock()
	}
	return server + " " + t.diagnosis
}

// rootCause strips the parts of an error that the caller has already reported: dial, network and address.
func rootCause(err error) string {
	var call *os.SyscallError
	var name *net.DNSError
	switch {
	case errors.As(err, &call):
		return call.Err.Error()
	case errors.As(err, &name):
		return name.Error()
	case errors.Is(err, os.ErrDeadlineExceeded):
		return "no connection in time"
	}
	return err.Error()
}

// onConnected reads a connect response: length, protocol version, timeout and session.
func (d *dialer) onConnected(head []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if ms := binary.BigEndian.Uint32(head[8:]); ms > 0 {
		d.timeout = time.Duration(ms) * time.Millisecond
	}
	clear(d.failures)
	d.connectingTo = ""
}

const headBytes = 12

// conn is a connection with a shorter timeout for the first response. The library would wait almost seven session
// timeouts for it.
type conn struct {
	net.Conn
	dialer   *dialer
	server   string
	openedAt time.Time
	head     []byte // the first bytes read; only the library's reader uses it
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		now := time.Now()
		c.dialer.receivedAt.Store(&now)
	}
	if len(c.head) < headBytes {
		c.head = append(c.head, b[:min(n, headBytes-len(c.head))]...)
		if len(c.head) == headBytes {
			c.dialer.onConnected(c.head)
		} else if err != nil {
			c.dialer.onNoResponse(c.server)
		}
	}
	return n, err
}

func (c *conn) SetReadDeadline(t time.Time) error {
	if latest := c.openedAt.Add(c.dialer.handshakeTimeout); len(c.head) < headBytes && (t.IsZero() || t.After(latest)) {
		t = latest
	}
	return c.Conn.SetReadDeadline(t)
}

// hostProvider returns the servers in turn. Unlike the library's provider, it makes the first round without a
// pause after a connection is lost, and resolves names at each attempt.
type hostProvider struct {
	mu      sync.Mutex
	servers []string
	next    int
	tried   int // since the last connection
}

func (h *hostProvider) Init(servers []string) error {
	h.servers = servers
	return nil
}

func (h *hostProvider) Len() int { return len(h.servers) }

func (h *hostProvider) Next() (server string, retryStart bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	server = h.servers[h.next]
	h.next = (h.next + 1) % len(h.servers)
	h.tried++
	return server, h.tried > len(h.servers) && (h.tried-1)%len(h.servers) == 0
}

func (h *hostProvider) Connected() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.tried = 0
}

var _ zk.HostProvider = (*hostProvider)(nil)

// logger writes the library's messages to the debug log.
type logger struct{ log *slog.Logger }

func (l logger) Printf(format string, args ...any) {
	l.log.Debug("zookeeper: " + fmt.Sprintf(format, args...))
}
