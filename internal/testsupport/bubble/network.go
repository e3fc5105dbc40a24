package bubble

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"syscall"

	"github.com/perigee-sched/perigee/internal/network"
)

// ClosedAddress refuses connections in every bubble.
const ClosedAddress = "127.0.0.1:1"

const firstPort, portCount = 10000, 55000

// memoryNetwork is a loopback device in memory. All bubbles share its ports, so tests listen on port 0.
type memoryNetwork struct {
	mu        sync.Mutex
	listeners map[int]*listener // by port
	assigned  int               // ports are assigned in turn, so that a closed one stays closed
}

var loopback = memoryNetwork{listeners: map[int]*listener{}}

func (*memoryNetwork) IsActive() bool { return IsActive() }

// resolve parses host:port. The only name that it knows is localhost.
func resolve(address string) (*net.TCPAddr, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if host == "localhost" {
		host = "127.0.0.1"
	}
	addr, err := netip.ParseAddrPort(net.JoinHostPort(cmp.Or(host, "0.0.0.0"), port))
	if err != nil {
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return net.TCPAddrFromAddrPort(addr), nil
}

func (n *memoryNetwork) Listen(address string) (net.Listener, error) {
	addr, err := resolve(address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listeners[addr.Port] != nil {
		return nil, opError("listen", addr, os.NewSyscallError("bind", syscall.EADDRINUSE))
	}
	for addr.Port == 0 || n.listeners[addr.Port] != nil {
		addr.Port = firstPort + n.assigned%portCount
		n.assigned++
	}
	l := &listener{addr: addr, pool: newPool(), changed: sync.NewCond(new(sync.Mutex))}
	n.listeners[addr.Port] = l
	return l, nil
}

// find returns the listener of an address, or nil.
func (n *memoryNetwork) find(addr *net.TCPAddr) *listener {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[addr.Port]
	if l != nil && (l.addr.IP.IsUnspecified() || l.addr.IP.Equal(addr.IP)) {
		return l
	}
	return nil
}

func (n *memoryNetwork) Dial(ctx context.Context, d *network.Dialer, address string) (net.Conn, error) {
	addr, err := resolve(address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	err = ctx.Err()
	if err == nil && d.Control != nil {
		err = d.Control("tcp", addr.String(), nil)
	}
	if err != nil {
		return nil, opError("dial", addr, err)
	}
	if l := n.find(addr); l != nil {
		return l.connect(d.LocalAddr, addr)
	}
	return nil, refused(addr)
}

func opError(op string, addr net.Addr, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Addr: addr, Err: err}
}

func refused(addr net.Addr) error {
	return opError("dial", addr, os.NewSyscallError("connect", syscall.ECONNREFUSED))
}

// Dial connects to host:port on the caller's network.
func Dial(address string) (net.Conn, error) {
	return new(network.Dialer).DialContext(context.Background(), "tcp", address)
}

type listener struct {
	addr *net.TCPAddr
	pool *http.Transport // see roundTripInBubble

	changed *sync.Cond // its lock guards the rest
	backlog []net.Conn
	clients int
	closed  bool
}

// connect returns the client's end of a new connection. As in TCP, it does not wait for Accept.
func (l *listener) connect(from, to net.Addr) (net.Conn, error) {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	if l.closed {
		return nil, refused(to)
	}
	l.clients++
	if from == nil {
		from = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: firstPort + l.clients%portCount}
	}
	up, down := newPipe(), newPipe()
	l.backlog = append(l.backlog, &conn{in: up, out: down, local: to, remote: from})
	l.changed.Broadcast()
	return &conn{in: down, out: up, local: from, remote: to}, nil
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Accept() (net.Conn, error) {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	for len(l.backlog) == 0 && !l.closed {
		l.changed.Wait()
	}
	if l.closed {
		return nil, opError("accept", l.addr, net.ErrClosed)
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

func (l *listener) Close() error {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	if l.closed {
		return opError("close", l.addr, net.ErrClosed)
	}
	l.closed = true
	l.changed.Broadcast()
	for _, c := range l.backlog {
		c.Close()
	}
	loopback.mu.Lock()
	defer loopback.mu.Unlock()
	delete(loopback.listeners, l.addr.Port)
	return nil
}
