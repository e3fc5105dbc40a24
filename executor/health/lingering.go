package health

import (
	"fmt"
	"os"
	"strings"
)

// HasLingeringSockets reports whether closed TCP connections in the executor's network, such as those in TIME_WAIT,
// still hold a port that a program has bound. Connections from an ephemeral port to another host do not count, since a
// new executor makes those too.
func HasLingeringSockets() bool {
	counts, _ := os.ReadFile("/proc/self/net/sockstat")
	if strings.Contains(string(counts), " orphan 0 tw 0 ") { // listing sockets scans a table of the whole machine
		return false
	}
	var first, last uint16 // if they are unknown, no port is ephemeral
	ephemeral, _ := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	_, _ = fmt.Sscan(string(ephemeral), &first, &last)
	for _, name := range []string{"tcp", "tcp6"} {
		table, _ := os.ReadFile("/proc/self/net/" + name) // the kernel may have no IPv6
		for line := range strings.Lines(string(table)) {
			const inode = 9
			fields := strings.Fields(line)
			if len(fields) <= inode || fields[inode] != "0" { // a process has it open
				continue
			}
			local, peer := parseSocketAddress(fields[1]), parseSocketAddress(fields[2])
			if local.Port() < first || local.Port() > last || peer.Addr().IsLoopback() || peer.Addr() == local.Addr() {
				return true
			}
		}
	}
	return false
}
