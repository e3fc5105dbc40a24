package nameserver

import (
	"context"
	"math/rand/v2"
	"net"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/perigee-sched/perigee/scheduler/discovery"
)

const (
	// maxUDP is the largest response over UDP that is not fragmented on common networks.
	maxUDP = 1232
	// maxInstances bounds the instances in a response, because a message is limited to 64 KiB, even over
	// TCP. If there are more, each response has a random selection.
	maxInstances = 500
	// resolveTimeout is how long a query waits for the addresses of hosts.
	resolveTimeout = 2 * time.Second
)

// ServeDNS implements dns.Handler.
func (s *Server) ServeDNS(w dns.ResponseWriter, r *dns.Msg) {
	m := s.answer(r)
	size := dns.MaxMsgSize
	if _, udp := w.RemoteAddr().(*net.UDPAddr); udp {
		size = dns.MinMsgSize
	}
	if opt := r.IsEdns0(); opt != nil {
		if size == dns.MinMsgSize {
			size = min(max(int(opt.UDPSize()), size), maxUDP)
		}
		m.SetEdns0(maxUDP, opt.Do())
	}
	shrinkToFit(m, size)
	rcode := dns.RcodeToString[m.Rcode]
	if m.Rcode == dns.RcodeBadVers { // the library uses the same code for another error
		rcode = "BADVERS"
	}
	s.Queries.WithLabelValues(rcode).Inc()
	_ = w.WriteMsg(m) // a client that gets no response retries
}

// shrinkToFit shrinks a message to at most size bytes. It first removes additional records without setting the
// truncated flag, because that would make resolvers repeat the query over TCP (RFC 2181, section 9).
func shrinkToFit(m *dns.Msg, size int) {
	m.Compress = true
	if m.Len() <= size {
		return
	}
	opt := m.IsEdns0()
	m.Extra = nil
	if opt != nil {
		m.Extra = []dns.RR{opt}
	}
	m.Truncate(size)
}

func (s *Server) answer(r *dns.Msg) *dns.Msg {
	m := new(dns.Msg).SetReply(r)
	if opt := r.IsEdns0(); opt != nil && opt.Version() != 0 {
		return m.SetRcode(r, dns.RcodeBadVers)
	}
	if r.Opcode != dns.OpcodeQuery || len(r.Question) != 1 {
		return m.SetRcode(r, dns.RcodeNotImplemented)
	}
	q := r.Question[0]
	name := strings.ToLower(q.Name)
	switch zone, isOfApps := s.appZoneOf(name); {
	case !isOfApps && !dns.IsSubDomain(s.zone, name), q.Qclass != dns.ClassINET && q.Qclass != dns.ClassANY,
		q.Qtype == dns.TypeAXFR, q.Qtype == dns.TypeIXFR:
		return m.SetRcode(r, dns.RcodeRefused)
	case s.IsBehind != nil && s.IsBehind():
		return m.SetRcode(r, dns.RcodeServerFailure)
	case isOfApps:
		return s.answerApps(m, zone)
	case !s.Ready():
		return m.SetRcode(r, dns.RcodeServerFailure)
	}
	m.Authoritative = true
	labels := dns.SplitDomainName(strings.TrimSuffix(name, s.zone))
	if !s.answerName(m, q, labels) {
		m.Rcode = dns.RcodeNameError
	}
	if len(m.Answer) == 0 && m.Rcode != dns.RcodeServerFailure {
		soa := s.soaRecord(s.zone)
		if _, ok := instanceNumber(labels); ok {
			soa.Minttl = min(soa.Minttl, instanceNegativeTTL)
			soa.Hdr.Ttl = soa.Minttl
		}
		m.Ns = []dns.RR{soa}
	}
	return m
}

// answerName answers a query for a name, given as its labels below the domain, and reports whether the name
// exists. A name also exists if there are only names below it: otherwise resolvers would assume that
// those do not exist either (RFC 8020).
func (s *Server) answerName(m *dns.Msg, q dns.Question, labels []string) bool {
	n := len(labels)
	switch {
	case n == 0:
		if q.Qtype == dns.TypeSOA || q.Qtype == dns.TypeANY {
			m.Answer = []dns.RR{s.soaRecord(s.zone)}
		}
		return true
	case n == 1:
		return s.Directory.HasPrefix(labels[0] + "/")
	case n == 2:
		return s.Directory.HasPrefix(labels[1] + "/" + labels[0] + "/")
	}
	service := s.Directory.Service(labels[n-1] + "/" + labels[n-2] + "/" + labels[n-3])
	if service == nil {
		return false
	}
	if number, ok := instanceNumber(labels); ok {
		return s.answerInstance(m, q, service, number, labels[:n-4])
	}
	rest := labels[:n-3]
	if len(rest) == 1 {
		for i := range service.Instances {
			if service.Instances[i].Task == rest[0] {
				m.Answer = s.addressRecords(m, q, service.Instances[i:i+1])
				return true
			}
		}
	}
	return s.answerFrom(m, q, service, sampleReady(service), rest)
}

// answerFrom is answerName for a name that stands for some instances of a service. rest has the labels below it.
func (s *Server) answerFrom(
	m *dns.Msg, q dns.Question, service *discovery.Service, instances []discovery.Instance, rest []string,
) bool {
	switch {
	case len(rest) == 0:
		m.Answer = s.addressRecords(m, q, instances)
		return true
	case len(rest) == 1:
		return isProtocol(rest[0])
	case len(rest) == 2 && isProtocol(rest[1]):
		for _, port := range service.PortNames() {
			if "_"+strings.ToLower(port) == rest[0] {
				if q.Qtype == dns.TypeSRV || q.Qtype == dns.TypeANY {
					s.answerSRV(m, q, port, instances)
				}
				return true
			}
		}
	}
	return false
}

func isProtocol(label string) bool { return label == "_tcp" || label == "_udp" }

// sampleReady returns up to maxInstances ready instances in random order, since clients often use the first.
func sampleReady(service *discovery.Service) []discovery.Instance {
	var serving []discovery.Instance
	for _, i := range service.Instances {
		if i.Serves() {
			serving = append(serving, i)
		}
	}
	rand.Shuffle(len(serving), func(i, j int) { serving[i], serving[j] = serving[j], serving[i] })
	return serving[:min(len(serving), maxInstances)]
}

// addressRecords returns the address records that a query asks for, one per address of the instances' hosts.
func (s *Server) addressRecords(m *dns.Msg, q dns.Question, instances []discovery.Instance) []dns.RR {
	var records []dns.RR
	seen := map[string]bool{}
	found := s.resolveHosts(m, hostsOf(instances))
	for _, i := range instances {
		for _, ip := range found[i.Host] {
			r := s.addressRecord(q.Name, ip)
			if !seen[ip.String()] && (q.Qtype == r.Header().Rrtype || q.Qtype == dns.TypeANY) {
				seen[ip.String()] = true
				records = append(records, r)
			}
		}
	}
	return records
}

func hostsOf(instances []discovery.Instance) []string {
	names := make([]string, len(instances))
	for i := range instances {
		names[i] = instances[i].Host
	}
	return names
}

// resolveHosts returns the addresses of hosts, waiting at most resolveTimeout. If none of them has an address, it marks
// the response m as failed: resolvers would cache an empty one, and not ask another scheduler.
func (s *Server) resolveHosts(m *dns.Msg, names []string) map[string][]net.IP {
	ctx, cancel := context.WithTimeout(context.Background(), resolveTimeout)
	defer cancel()
	found := s.hosts.lookup(ctx, names)
	if len(names) > 0 && !hasAnyAddress(found) {
		m.Rcode = dns.RcodeServerFailure
	}
	return found
}

// answerSRV answers a query for SRV records. Each instance has its own target name, whose addresses are
// included as additional records. Instances whose host has no address are omitted.
func (s *Server) answerSRV(m *dns.Msg, q dns.Question, port string, instances []discovery.Instance) {
	_, rest, _ := strings.Cut(q.Name, ".")
	_, parent, _ := strings.Cut(rest, ".")
	found := s.resolveHosts(m, hostsOf(instances))
	for _, i := range instances {
		number, ok := i.Ports[port]
		if !ok || len(found[i.Host]) == 0 {
			continue
		}
		target := parent
		if i.Task != "" {
			target = i.Task + "." + parent
		}
		m.Answer = append(m.Answer, &dns.SRV{
			Hdr: s.header(q.Name, dns.TypeSRV), Weight: 1, Port: uint16(number), Target: target,
		})
		for _, ip := range found[i.Host] {
			m.Extra = append(m.Extra, s.addressRecord(target, ip))
		}
	}
}

func (s *Server) addressRecord(name string, ip net.IP) dns.RR {
	if v4 := ip.To4(); v4 != nil {
		return &dns.A{Hdr: s.header(name, dns.TypeA), A: v4}
	}
	return &dns.AAAA{Hdr: s.header(name, dns.TypeAAAA), AAAA: ip}
}

func (s *Server) header(name string, kind uint16) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: uint32(s.TTL / time.Second)}
}

// soaRecord returns the SOA record, which tells resolvers how long to cache an empty response.
func (s *Server) soaRecord(zone string) *dns.SOA {
	ttl := uint32(s.TTL / time.Second)
	return &dns.SOA{
		Hdr:     s.header(zone, dns.TypeSOA),
		Ns:      zone,
		Mbox:    "hostmaster." + zone,
		Serial:  1,
		Refresh: 3600,
		Retry:   600,
		Expire:  86400,
		Minttl:  ttl,
	}
}
