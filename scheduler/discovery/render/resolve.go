package render

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/scheduler/discovery"
)

// Hosts resolves host names. If a name stops resolving, it returns the last known address.
type Hosts struct {
	Resolve func(host string) (string, error) // returns an address
	last    map[string]string
}

func newHosts() *Hosts { return &Hosts{Resolve: lookUp, last: map[string]string{}} }

const (
	// maxConcurrentLookups is the maximum number of concurrent lookups.
	maxConcurrentLookups = 32
	lookupTimeout        = 5 * time.Second
)

// Lookup resolves hosts on its first call, and returns the errors for those that have never had an address.
type Lookup func() map[string]error

// LookupFor returns a lookup of the hosts of services, which all renderings of these services can share.
func (h *Hosts) LookupFor(services []Service) Lookup {
	return sync.OnceValue(func() map[string]error { return h.resolve(hostNames(services)) })
}

// hostNames returns the sorted hosts of all serving instances.
func hostNames(services []Service) []string {
	names := map[string]bool{}
	for _, s := range services {
		for _, e := range s.Endpoints {
			names[e.Host] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// resolve resolves names. It returns the errors for names that have never had an address. It refreshes the other
// names only until lookupTimeout has passed, so that a silent name server does not hold up changes of instances.
func (h *Hosts) resolve(names []string) map[string]error {
	var required, cached []string
	for _, name := range names {
		if h.last[name] == "" {
			required = append(required, name)
		} else {
			cached = append(cached, name)
		}
	}
	rand.Shuffle(len(cached), func(i, j int) { cached[i], cached[j] = cached[j], cached[i] }) // each gets its turn
	deadline := time.Now().Add(lookupTimeout)
	unknown := map[string]error{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	sem := make(chan struct{}, maxConcurrentLookups)
	for i, name := range slices.Concat(required, cached) {
		sem <- struct{}{}
		if i >= len(required) && !time.Now().Before(deadline) {
			break
		}
		wg.Go(func() {
			defer func() { <-sem }()
			ip, err := h.Resolve(name)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				h.last[name] = ip
			} else if h.last[name] == "" {
				unknown[name] = err
			}
		})
	}
	wg.Wait()
	return unknown
}

// resolver provides the addresses for one rendering. It resolves all hosts on first use.
type resolver struct {
	*Hosts
	lookUpAll Lookup
	names     []string         // the hosts of this rendering
	unknown   map[string]error // for some of names; nil before the lookup
}

// resolveOnce resolves the hosts of all serving instances. If none has an address, it returns an error, because
// name resolution itself is probably broken.
func (r *resolver) resolveOnce() error {
	if r.unknown == nil {
		r.unknown = map[string]error{}
		for _, name := range r.names {
			if err := r.lookUpAll()[name]; err != nil {
				r.unknown[name] = err
			}
		}
	}
	if len(r.names) > 0 && len(r.unknown) == len(r.names) {
		return r.unknown[r.names[0]]
	}
	return nil
}

func (r *resolver) address(host string) (string, error) {
	if err := r.resolveOnce(); err != nil {
		return "", err
	}
	if ip := r.last[host]; ip != "" {
		return ip, nil
	}
	if err := r.unknown[host]; err != nil {
		return "", err
	}
	return r.Resolve(host) // a host from the template itself
}

// resolved returns servers with addresses for hosts. It leaves out servers whose host does not resolve.
func (r *resolver) resolved(servers []Server) ([]Server, error) {
	if err := r.resolveOnce(); err != nil {
		return nil, err
	}
	var found []Server
	for _, s := range servers {
		if ip := r.last[s.Host]; ip != "" {
			s.Host = ip
			s.Address = address(ip, s.Port)
			found = append(found, s)
		}
	}
	return found, nil
}

// withAddresses is like resolved for the instances of services.
func (r *resolver) withAddresses(services []*discovery.Service) ([]*discovery.Service, error) {
	if err := r.resolveOnce(); err != nil {
		return nil, err
	}
	found := make([]*discovery.Service, len(services))
	for i, s := range services {
		c := *s
		c.Instances = nil
		for _, instance := range s.Instances {
			instance.Host = r.last[instance.Host]
			if instance.Host != "" {
				c.Instances = append(c.Instances, instance)
			}
		}
		found[i] = &c
	}
	return found, nil
}

func (r *resolver) omittedWarning() string {
	names := slices.Sorted(maps.Keys(r.unknown))
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("left out the instances on %s: %v", strings.Join(names, ", "), r.unknown[names[0]])
}

// lookUp returns an address of a host, preferably IPv4.
func lookUp(host string) (string, error) {
	if net.ParseIP(host) != nil {
		return host, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	found, err := net.DefaultResolver.LookupIP(ctx, "ip", host)
	if err != nil {
		return "", err
	}
	for _, ip := range found {
		if ip.To4() != nil {
			return ip.String(), nil
		}
	}
	return found[0].String(), nil
}
