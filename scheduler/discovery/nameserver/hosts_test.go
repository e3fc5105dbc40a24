package nameserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/discovery"
)

// oneApp has the tasks of the app shop.
type oneApp []discovery.AppTask

func (a oneApp) Tasks(name string) ([]discovery.AppTask, bool) {
	if name != "shop" {
		return nil, false
	}
	return slices.Clone(a), true
}

func (oneApp) IsLoaded() bool { return true }

// Resolvers cache an empty response, and ask another scheduler only after a failure.
func TestUnresolvedHosts_FailTheQuery(t *testing.T) {
	t.Parallel()
	for name, delay := range map[string]time.Duration{"failing": 0, "silent": time.Hour} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := New(Options{
					Domain: "perigee", TTL: 5 * time.Second, Ready: func() bool { return true },
					Directory: directory{"web/prod/shop": newService("web/prod/shop", "agent1.example", "10.0.0.2")},
					Marathon: Marathon{Framework: "marathon", Domain: "mesos", Apps: oneApp{{
						ID: "t", Host: "agent1.example", Ports: []discovery.AppPort{{Protocol: "tcp", Number: 80}},
					}}},
					Resolve: func(ctx context.Context, _ string) ([]net.IP, error) {
						select {
						case <-time.After(delay):
						case <-ctx.Done():
						}
						return nil, errors.New("server misbehaving")
					},
				})
				defer s.hosts.close()
				for name, kind := range map[string]uint16{
					"shop.prod.web.perigee.":            dns.TypeA,
					"0.shop.prod.web.perigee.":          dns.TypeA,
					"t-0.shop.prod.web.perigee.":        dns.TypeA,
					"_http._tcp.shop.prod.web.perigee.": dns.TypeSRV,
					"shop.marathon.mesos.":              dns.TypeA,
					"_shop._tcp.marathon.mesos.":        dns.TypeSRV,
				} {
					r := s.answer(new(dns.Msg).SetQuestion(name, kind))
					require.Equal(t, "SERVFAIL", dns.RcodeToString[r.Rcode], name)
					require.Empty(t, r.Ns, name)
				}
				r := s.answer(new(dns.Msg).SetQuestion("1.shop.prod.web.perigee.", dns.TypeAAAA))
				require.Equal(t, dns.RcodeSuccess, r.Rcode, "the host has an address of the other family")
			})
		})
	}
}

func TestSilentHosts_HideNoOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newHostCache(func(ctx context.Context, host string) ([]net.IP, error) {
			if strings.HasPrefix(host, "silent") {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return []net.IP{net.ParseIP("10.0.0.1")}, nil
		})
		defer h.close()
		var silent, others []string
		for i := range maxLookups / 2 {
			silent = append(silent, fmt.Sprint("silent", i))
			others = append(others, fmt.Sprint("agent", i))
		}
		ctx, cancel := context.WithTimeout(t.Context(), resolveTimeout)
		defer cancel()
		found := h.lookup(ctx, slices.Concat(silent, others))
		for _, name := range others {
			require.NotEmpty(t, found[name], name)
		}
	})
}

func TestSilentHost_DelaysQueriesOnlyAtFirst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		recoversAt := time.Now().Add(time.Minute)
		h := newHostCache(func(ctx context.Context, host string) ([]net.IP, error) {
			if host == "silent" && time.Now().Before(recoversAt) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return []net.IP{net.ParseIP("10.0.0.1")}, nil
		})
		defer h.close()
		lookup := func(names ...string) map[string][]net.IP {
			ctx, cancel := context.WithTimeout(t.Context(), resolveTimeout)
			defer cancel()
			return h.lookup(ctx, names)
		}
		lookup("agent", "silent")
		time.Sleep(lookupTimeout + negativeTTL)
		start := time.Now()
		require.NotEmpty(t, lookup("agent", "silent")["agent"])
		require.Zero(t, time.Since(start))

		time.Sleep(time.Until(recoversAt))
		require.NotEmpty(t, lookup("silent")["silent"], "a query for this host alone waits for it")
	})
}
