package docker

import (
	"net"
	"net/http"
	"net/netip"
	"slices"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Bridge is this machine's address on an engine's default bridge, with the length of the subnet: 172.17.0.1/16.
type Bridge struct{ netip.Prefix }

// Restrict serves only the engine's containers and this machine. Listening on the bridge's address is not enough,
// because Linux accepts packets for it on every interface.
func (b Bridge) Restrict(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Docker's NAT rule gives connections from this machine the address of another interface.
		peer, err := netip.ParseAddrPort(r.RemoteAddr)
		if err != nil || !b.Contains(peer.Addr()) && !isLocal(peer.Addr()) && !isOnUserBridge(peer.Addr()) {
			http.Error(w, "this address serves only Docker containers on the same machine", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// userBridge matches the interfaces that Docker creates for user-defined bridge networks.
var userBridge = lazyregexp.New(`^br-[0-9a-f]{12}$`)

func isOnUserBridge(ip netip.Addr) bool {
	interfaces, _ := net.Interfaces() // then there is none
	return slices.ContainsFunc(interfaces, func(i net.Interface) bool {
		if !userBridge().MatchString(i.Name) {
			return false
		}
		addrs, _ := i.Addrs()
		return slices.ContainsFunc(prefixesOf(addrs), func(p netip.Prefix) bool { return p.Contains(ip) })
	})
}

func isLocal(ip netip.Addr) bool {
	return slices.ContainsFunc(localAddresses(), func(p netip.Prefix) bool { return p.Addr() == ip })
}

func localAddresses() []netip.Prefix {
	addrs, _ := net.InterfaceAddrs() // then no address counts as local
	return prefixesOf(addrs)
}

func prefixesOf(addrs []net.Addr) (all []netip.Prefix) {
	for _, addr := range addrs {
		if p, err := netip.ParsePrefix(addr.String()); err == nil {
			all = append(all, p)
		}
	}
	return all
}
