package daemon_test

import (
	"context"
	"log/slog"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

// lines passes on each write.
type lines chan string

func (l lines) Write(b []byte) (int, error) {
	select {
	case l <- string(b):
	default: // nobody is reading any more
	}
	return len(b), nil
}

var listensAt = regexp.MustCompile(`the DNS server listens.* address=(\S+)`)

// startWithDNS starts a scheduler, and returns the address of its DNS server.
func (s *schedulerGroup) startWithDNS(options ...func(*daemon.Options)) (*process, string) {
	log := make(lines, 1000)
	p := s.start(append(options, func(o *daemon.Options) {
		o.Config.DNS.Listen, o.Log = "127.0.0.1:0", slog.New(slog.NewTextHandler(log, nil))
	})...)
	for {
		if found := listensAt.FindStringSubmatch(<-log); found != nil {
			return p, found[1]
		}
	}
}

// resolves reports whether a name has addresses.
func resolves(t *testing.T, server, name string) bool {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	r, err := dns.ExchangeContext(ctx, new(dns.Msg).SetQuestion(name, dns.TypeA), server)
	return err == nil && r.Rcode == dns.RcodeSuccess && len(r.Answer) > 0
}

// Every scheduler resolves the cluster's services, including standbys.
func TestDNS_StandbyAnswers(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "UDP sockets")
	s := beginGroupWithTaskTime(t, 1, 0)
	standby, address := s.startWithDNS()
	s.all[0].deployService("web/prod/hello", "2")
	s.eventually("the service has addresses", func() bool { return resolves(t, address, "hello.prod.web.perigee.") })
	require.NoError(t, standby.end())
}

func TestDNS_MovedAppsResolveWithoutMarathon(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "UDP sockets")
	var down atomic.Bool
	down.Store(true)
	s := beginGroupWithTaskTime(t, 0, 0)
	leader, address := s.startWithDNS(withOldMarathon(t, &down))
	leader.deployService("shop/prod/web", twoOfShop)
	s.eventually("the app has addresses", func() bool { return resolves(t, address, "shop.marathon.mesos.") })
	require.Equal(t, "503", leader.marathonApps(""), "routers must not get a partial list")
}
