package endpoints

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/scheduler/discovery"
)

// hosts resolves host names. If a name stops resolving, it returns the last known address.
type hosts struct {
	lookUp func(host string) (string, error) // returns an address
	last   map[string]string
}

func newHosts() *hosts { return &hosts{lookUp: lookUp, last: map[string]string{}} }

// maxConcurrentLookups is the maximum number of concurrent lookups.
const maxConcurrentLookups = 32

// resolve resolves names. It returns the errors for names that have never had an address.
func (h *hosts) resolve(names []string) map[string]error {
	unknown := map[string]error{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	sem := make(chan struct{}, maxConcurrentLookups)
	for _, name := range names {
		sem <- struct{}{}
		wg.Go(func() {
			defer func() { <-sem }()
			ip, err := h.lookUp(name)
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
	*hosts
	services []Service
	names    []string // nil before the lookup
	unknown  map[string]error
}

// resolveOnce resolves the hosts of all serving instances. If none has an address, it returns an error, because
// name resolution itself is probably broken.
func (r *resolver) resolveOnce() error {
	if r.names == nil {
		names := map[string]bool{}
		for _, s := range r.services {
			for _, e := range s.Endpoints {
				names[e.Host] = true
			}
		}
		r.names = append([]string{}, slices.Sorted(maps.Keys(names))...)
		r.unknown = r.hosts.resolve(r.names)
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
	return r.lookUp(host) // a host from the template itself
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
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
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
