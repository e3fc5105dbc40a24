// Package nameserver is a DNS server for the instances of services, for clients that support no other
// service discovery.
//
// It answers queries for the names below its domain and looks up the addresses of agents. A Directory
// provides the instances. The server can also have the names that Mesos-DNS gives Marathon's apps. It does not answer
// for other domains; resolvers must forward queries for its domains to it.
package nameserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"time"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/scheduler/discovery"
)

// Directory finds services. *directory.Directory implements it.
type Directory interface {
	// Service returns a service, or nil if it does not exist.
	Service(job string) *discovery.Service
	// Instance returns the host and ports of an instance of a service that Service has found, and whether it exists.
	Instance(job string, number uint32) (discovery.Instance, bool)
	// HasPrefix reports whether any job's name starts with prefix.
	HasPrefix(prefix string) bool
}

// Options configure a Server.
type Options struct {
	Listen    string // address and port, for UDP and TCP
	Domain    string // in lower case, without a trailing dot
	TTL       time.Duration
	Directory Directory
	Marathon  Marathon
	// Ready reports whether the directory has loaded the services. Until then, queries fail, so that resolvers try
	// other servers.
	Ready func() bool
	// IsBehind reports whether other servers have newer state. Queries then fail too. It may be nil.
	IsBehind func() bool
	Log      *slog.Logger
	// Resolve looks up a host. It defaults to net.DefaultResolver.
	Resolve func(ctx context.Context, host string) ([]net.IP, error)
}

// Server answers DNS queries for services.
type Server struct {
	Options
	zone  string // the domain with a trailing dot
	hosts *hostCache
	// Queries counts responses by rcode.
	Queries *prometheus.CounterVec
	// OnListen, if not nil, is called with the server's address.
	OnListen func(net.Addr)
}

// New returns a Server. Call Run to start it.
func New(o Options) *Server {
	if o.Resolve == nil {
		o.Resolve = func(ctx context.Context, host string) ([]net.IP, error) {
			return net.DefaultResolver.LookupIP(ctx, "ip", host)
		}
	}
	return &Server{Options: o, zone: dns.Fqdn(o.Domain), hosts: newHostCache(o.Resolve),
		Queries: prometheus.NewCounterVec(
			prometheus.CounterOpts{Name: "perigee_dns_queries_total",
				Help: "Questions that the DNS server answered, by response code: NOERROR, NXDOMAIN, SERVFAIL."},
			[]string{"rcode"})}
}

// Run serves until ctx is done, and then returns nil.
func (s *Server) Run(ctx context.Context) error {
	tcp, udp, err := listen(ctx, s.Listen)
	if err != nil {
		return fmt.Errorf("listen on dns.listen: %w", err)
	}
	s.Log.Info("the DNS server listens", "address", tcp.Addr().String(), "domain", s.Domain)
	if s.OnListen != nil {
		s.OnListen(tcp.Addr())
	}
	servers := []*dns.Server{{Listener: tcp, Handler: s}, {PacketConn: udp, Handler: s}}
	errs, started := make(chan error, len(servers)), make(chan struct{}, len(servers))
	for _, server := range servers {
		server.NotifyStartedFunc = func() { started <- struct{}{} }
		go func() { errs <- server.ActivateAndServe() }()
	}
	running := len(servers)
	for range servers { // servers cannot be shut down before they have started
		select {
		case <-started:
		case err = <-errs:
			running--
		}
	}
	if running == len(servers) {
		select {
		case <-ctx.Done():
		case err = <-errs:
			running--
		}
	}
	shutdownCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	for _, server := range servers {
		_ = server.ShutdownContext(shutdownCtx) // fails if the server has already ended
	}
	for ; running > 0; running-- {
		<-errs
	}
	s.hosts.close()
	if ctx.Err() == nil {
		return fmt.Errorf("serve DNS: %w", errors.Join(err, errors.New("it ended")))
	}
	return nil
}

// listen opens the same port for TCP and UDP.
func listen(ctx context.Context, address string) (net.Listener, net.PacketConn, error) {
	var c net.ListenConfig
	tcp, err := c.Listen(ctx, "tcp", address)
	if err != nil {
		return nil, nil, err
	}
	host, _, err := net.SplitHostPort(address)
	if err == nil {
		port := strconv.Itoa(tcp.Addr().(*net.TCPAddr).Port) // the actual port, in case of port 0
		var udp net.PacketConn
		if udp, err = c.ListenPacket(ctx, "udp", net.JoinHostPort(host, port)); err == nil {
			return tcp, udp, nil
		}
	}
	tcp.Close()
	return nil, nil, err
}
