package marathon

import (
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/discovery/nameserver"
)

// serveNames starts a DNS server for the apps of s, and returns its address.
func serveNames(t *testing.T, s *Server, framework, domain string, fallback ...string) string {
	server := nameserver.New(nameserver.Options{
		Listen: "127.0.0.1:0", Domain: "perigee", Log: slog.New(slog.DiscardHandler),
		Marathon: nameserver.Marathon{Apps: s, Framework: framework, Domain: domain, Fallback: fallback},
	})
	listening, ended := make(chan net.Addr, 1), make(chan error, 1)
	server.OnListen = func(a net.Addr) { listening <- a }
	go func() { ended <- server.Run(t.Context()) }()
	t.Cleanup(func() { require.NoError(t, <-ended) })
	return (<-listening).String()
}

// resolve returns the sorted data of the records for a query such as "A web.marathon.mesos", or the error code.
func resolve(t *testing.T, address, query string) string {
	kind, name, _ := strings.Cut(query, " ")
	r, _, err := (&dns.Client{Net: "tcp"}).Exchange(new(dns.Msg).SetQuestion(name+".", dns.StringToType[kind]), address)
	require.NoError(t, err)
	if r.Rcode != dns.RcodeSuccess {
		return dns.RcodeToString[r.Rcode]
	}
	var all []string
	for _, record := range r.Answer {
		all = append(all, strings.TrimPrefix(strings.TrimPrefix(record.String(), record.Header().String()), "0 1 "))
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

func serverOf(variants []variant, old []app) *Server {
	s := New(Options{Log: slog.New(slog.DiscardHandler)})
	s.publish(buildSnapshot(variants, old, ownerOf))
	return s
}

const appsWithNames = `
	{"id":"/shop/web","portDefinitions":[{"name":"a"},{"name":"b","protocol":"udp"}],"tasks":[
		{"id":"old","slaveId":"x-S7","host":"10.0.0.1","ports":[8,9],"state":"TASK_RUNNING"},
		{"id":"new","slaveId":"x-S8","host":"10.0.0.8","ports":[8,9],"state":"TASK_STAGING"}]},
	{"id":"/db","networks":[{"mode":"container"}],"container":{"portMappings":[{"containerPort":5432}]},"tasks":[
		{"id":"old","slaveId":"x-S7","host":"10.0.0.1","ipAddresses":[{"ipAddress":"9.0.0.1"}]}]},
	{"id":"/idle"}`

// The expected responses are those of Mesos-DNS for the same tasks.
func TestNames_AreThoseOfMesosDNS(t *testing.T) {
	address := serveNames(t, serverOf(nil, oldApps(t, appsWithNames)), "marathon", "mesos")
	const task = "web-shop-ayg5z-s7.marathon"
	for query, want := range map[string]string{
		"A web-shop.marathon.mesos":               "10.0.0.1",
		"A WEB.shop.marathon.mesos":               "10.0.0.1",
		"A " + task + ".slave.mesos":              "10.0.0.1",
		"AAAA web-shop.marathon.mesos":            "",
		"SRV _web-shop._tcp.marathon.mesos":       "8 " + task + ".mesos.",
		"SRV _b._web-shop._udp.marathon.mesos":    "9 " + task + ".mesos.",
		"SRV _b._web-shop._tcp.marathon.mesos":    "",
		"SRV _a._web.shop._tcp.marathon.mesos":    "8 web.shop-ayg5z-s7.marathon.mesos.",
		"SRV _web-shop._tcp.marathon.slave.mesos": "8 " + task + ".slave.mesos., 9 " + task + ".slave.mesos.",
		"A db.marathon.mesos":                     "9.0.0.1",
		"A db.marathon.slave.mesos":               "10.0.0.1",
		"SRV _db._tcp.marathon.mesos":             "5432 db-ayg5z-s7.marathon.mesos.",
		"A idle.marathon.mesos":                   "NXDOMAIN",
		"A web.marathon.mesos":                    "NXDOMAIN",
		"A web-shop-ayg5z-s8.marathon.mesos":      "NXDOMAIN",
	} {
		require.Equal(t, want, resolve(t, address, query), query)
	}
	require.Equal(t, "REFUSED", resolve(t, address, "A leader.mesos"))
}

func TestNames_OutlastAMove(t *testing.T) {
	moved := web(1, "a b")
	moved.instances[0].Host = "10.0.0.2"
	long := web(1, "a", "marathon.id=/shop/"+strings.Repeat("a", 55))
	long.instances[0].Host = "10.0.0.3"
	s := serverOf([]variant{moved}, oldApps(t, appsWithNames))
	address := serveNames(t, s, "marathon-user", "dc1.example")
	const zone = ".marathon-user.dc1.example"
	require.Equal(t, "10.0.0.1, 10.0.0.2", resolve(t, address, "A web-shop"+zone))
	s.publish(buildSnapshot([]variant{moved, long}, nil, ownerOf))
	require.Equal(t, "10.0.0.2", resolve(t, address, "A web-shop.marathon-user.slave.dc1.example"))
	for app, host := range map[string]string{"web-shop": "10.0.0.2", strings.Repeat("a", 55) + "-shop": "10.0.0.3"} {
		port, target, _ := strings.Cut(resolve(t, address, "SRV _a._"+app+"._tcp"+zone), " ")
		require.Equal(t, "1", port)
		require.Equal(t, host, resolve(t, address, "A "+strings.TrimSuffix(target, ".")))
	}
}

func TestNames_FallBackToMesosDNS(t *testing.T) {
	mesosDNS := serveNames(t, serverOf(nil, oldApps(t, appsWithNames)), "marathon", "mesos")
	s := New(Options{Log: slog.New(slog.DiscardHandler)})
	address := serveNames(t, s, "marathon", "mesos", mesosDNS)
	require.Equal(t, "9.0.0.1", resolve(t, address, "A db.marathon.mesos"))
	require.Equal(t, "SERVFAIL", resolve(t, address, "A moved.marathon.mesos"), "the list is not loaded")
	require.Equal(t, "SERVFAIL", resolve(t, serveNames(t, s, "marathon", "mesos"), "A db.marathon.mesos"))
	s.publish(buildSnapshot([]variant{web(0, "a")}, nil, ownerOf))
	require.Equal(t, "9.0.0.1", resolve(t, address, "A db.marathon.mesos"))
	require.Equal(t, "NXDOMAIN", resolve(t, address, "A web-shop.marathon.mesos"), "the list decides for its apps")
}

func TestNames_StayWithTheirOwner(t *testing.T) {
	owners := config.Marathon{Apps: "/shop=shop/prod,/web-shop=bank/prod"}.Owners()
	theirs := web(1, "a", "marathon.id=/web-shop")
	theirs.spec.Job = "bank/prod/web"
	s := buildSnapshot([]variant{web(1, "a"), theirs}, nil, owners)
	require.Len(t, s.byName["web-shop"], 1)
	require.Equal(t, "/web-shop", s.byName["web-shop"][0].ID)
	require.Contains(t, s.byJob["shop/prod/web"], "does not get the DNS name web-shop")

	s = buildSnapshot([]variant{theirs}, oldApps(t, appsWithNames), owners)
	require.Contains(t, s.byJob["bank/prod/web"], "does not get the DNS name web-shop")
}
