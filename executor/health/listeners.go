package health

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// Dial connects to an IP address and TCP port in the executor's network. If that is refused because the program listens
// only on loopback, the error says so.
func Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if target, _ := netip.ParseAddrPort(address); errors.Is(err, syscall.ECONNREFUSED) && !target.Addr().IsLoopback() {
		bound, port := readListeners("tcp"), target.Port()
		if len(bound[port]) > 0 && !bound.isReachable(port, target.Addr()) {
			return nil, fmt.Errorf("connection refused: %w", bound.loopbackError(port, inContainer))
		}
	}
	return conn, err
}

// listeners has the addresses that each port is bound to.
type listeners map[uint16][]netip.Addr

// isReachable reports whether the port is bound to more than loopback, or to the address that gets its traffic.
func (l listeners) isReachable(port uint16, published netip.Addr) bool {
	return slices.ContainsFunc(l[port], func(a netip.Addr) bool { return !a.IsLoopback() || a == published })
}

// loopbackError describes a port that is bound, but not reachable.
func (l listeners) loopbackError(port uint16, where string) error {
	first := slices.MinFunc(l[port], netip.Addr.Compare)
	return fmt.Errorf("the program listens only on %s, %s: make it listen on 0.0.0.0:%d if other machines "+
		"should reach it directly, or else set `private: true` for the port",
		netip.AddrPortFrom(first, port), where, port)
}

// readListeners returns the listening sockets of a protocol in the executor's network.
func readListeners(protocol string) listeners {
	l := listeners{}
	l.addTable(protocol + "6")
	l.addTable(protocol)
	return l
}

// addTable adds the sockets of a file in /proc/net; see proc_net(5).
func (l listeners) addTable(name string) {
	f, err := os.Open("/proc/self/net/" + name)
	if err != nil {
		return // the kernel may have no IPv6
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	lines.Scan() // the heading
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		if len(fields) > 2 && parseSocketAddress(fields[2]).Port() == 0 { // it has no peer
			local := parseSocketAddress(fields[1])
			l[local.Port()] = append(l[local.Port()], local.Addr())
		} else if strings.HasPrefix(name, "tcp") {
			return // connections, which may be many, come after the listeners
		}
	}
}

// parseSocketAddress parses an address such as 0100007F:0050, whose 32-bit words are in the machine's byte order.
func parseSocketAddress(text string) netip.AddrPort {
	host, portText, _ := strings.Cut(text, ":")
	raw, _ := hex.DecodeString(host)
	for word := raw; len(word) >= 4; word = word[4:] {
		binary.NativeEndian.PutUint32(word, binary.BigEndian.Uint32(word))
	}
	address, _ := netip.AddrFromSlice(raw)
	port, _ := strconv.ParseUint(portText, 16, 16)
	return netip.AddrPortFrom(address.Unmap(), uint16(port))
}
