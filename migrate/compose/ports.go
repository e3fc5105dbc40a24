package compose

import (
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// setting is two consecutive words of a text, such as a variable, an option or a key, and its value.
type setting struct{ key, value string }

var (
	word     = lazyregexp.New(`[\w.-]+`)
	hostWord = lazyregexp.New(`(?i)host(name)?s?|server$|addr(ess)?|ur[il]$|endpoint|^-h$`)
	portWord = lazyregexp.New(`(?i)port(_?number)?|^-p$`)
)

func (t text) settings() (all []setting) {
	words := word().FindAllString(t.value, -1)
	for i := 1; i < len(words); i++ {
		all = append(all, setting{words[i-1], words[i]})
	}
	return all
}

func (t text) isVariable() bool { return strings.HasPrefix(t.at, "environment.") }

func (t text) isCommand() bool { return t.at == "command" || t.at == "entrypoint" }

// stem returns what the keys of a host and of its port have in common: "db" for DB_HOST and --db-port.
func stem(key string) string {
	key = hostWord().ReplaceAllString(portWord().ReplaceAllString(key, ""), "")
	return notInNames().ReplaceAllString(strings.ToLower(key), "")
}

// port returns the port that the setting sets, or 0.
func (s setting) port() int {
	if !portWord().MatchString(s.key) {
		return 0
	}
	return parsePort(s.value)
}

func parsePort(text string) int {
	if port, err := strconv.ParseUint(text, 10, 16); err == nil {
		return int(port)
	}
	return 0
}

// variablePorts returns the ports in the variables that have one of the stems.
func (s *service) variablePorts(stems ...string) (ports []int) {
	if s.portsByStem == nil {
		s.portsByStem = map[string][]int{}
		for _, t := range s.texts {
			key, value, _ := strings.Cut(t.value, "=")
			if port := (setting{key, value}).port(); t.isVariable() && port != 0 {
				s.portsByStem[stem(key)] = append(s.portsByStem[stem(key)], port)
			}
		}
	}
	for _, stem := range stems {
		ports = append(ports, s.portsByStem[stem]...)
	}
	return ports
}

// pairedPorts returns the ports that s sets apart from a host in t, as in PGHOST=db and PGPORT=6543, or in
// `-h db -p 6543`. They are not certain if the key is just "port", which may also be the caller's own.
func (s *service) pairedPorts(t *scannedText, host string) (ports []int, isCertain bool) {
	const maxDistance = 12 // in words; a file may have the same keys for several servers
	all := t.pairs
	for _, i := range t.pairsByValue[strings.ToLower(host)] {
		h := all[i]
		var found []int
		if i+1 < len(all) && parsePort(all[i+1].value) != 0 { // nc -z db 5432, or Server=db,1433
			found = append(found, parsePort(all[i+1].value))
		}
		for distance := 1; distance <= maxDistance && len(found) == 0; distance++ {
			for _, j := range []int{i + distance, i - distance} {
				if j >= 0 && j < len(all) && all[j].port() != 0 && stem(all[j].key) == stem(h.key) {
					found = append(found, all[j].port())
				}
			}
		}
		if len(found) == 0 && t.isVariable() && (i == 0 || hostWord().MatchString(all[0].key)) {
			found = s.variablePorts(stem(all[0].key))
		}
		ports, isCertain = append(ports, found...), isCertain || len(found) > 0 && stem(h.key) != ""
	}
	return ports, isCertain
}

var (
	wildcardAddress = lazyregexp.New(`(?:0\.0\.0\.0|\[::\]):(\d{1,5})\b`)
	localAddress    = lazyregexp.New(`(?:localhost|127\.0\.0\.1):(\d{1,5})\b`)
	localHost       = lazyregexp.New(`^(localhost|[\d.]+|-.*)$`)
)

// ownPorts returns the ports in options such as --port 7000, except those that belong to another host.
func (t text) ownPorts() (ports []int) {
	all := t.settings()
	if slices.ContainsFunc(all, func(h setting) bool {
		return hostWord().MatchString(h.key) && stem(h.key) == "" && !localHost().MatchString(h.value)
	}) {
		return nil
	}
	for _, p := range all {
		if p.port() != 0 && slices.Contains([]string{"", "http", "listen"}, stem(p.key)) {
			ports = append(ports, p.port())
		}
	}
	return ports
}

// knownPorts returns the ports at which the service probably listens.
func (s *service) knownPorts() []api.PortMapping {
	usual := knownServers[s.imageName()].port
	if s.isKnownClient() {
		usual = 0
	}
	var ports, others []int // only the former replace the usual port
	if usual != 0 {
		if variable, ok := map[int]string{5432: "pg", 3306: "mysqltcp"}[usual]; ok {
			ports = s.variablePorts(variable)
		}
		others = s.variablePorts(s.imageName())
	} else {
		others = s.variablePorts("", "http", "listen", "app", stem(s.From), stem(s.imageName()))
	}
	for _, t := range s.texts {
		address := wildcardAddress
		switch {
		case t.isCommand():
			ports = append(ports, t.ownPorts()...)
		case t.at == "healthcheck.test":
			address, others = localAddress, append(others, t.ownPorts()...)
		case usual != 0 && !t.isVariable() && !strings.HasPrefix(t.at, "labels."): // the server's configuration file
			others = append(others, text{value: comment().ReplaceAllString(t.value, "")}.ownPorts()...)
		}
		for _, match := range address().FindAllStringSubmatch(t.value, -1) {
			others = append(others, parsePort(match[1]))
		}
	}
	if len(ports) == 0 {
		ports = []int{usual}
	}
	all := tcpPorts(append(ports, others...))
	for _, p := range s.config.Ports {
		all = append(all, api.PortMapping{Container: int(p.Target), Protocol: protocolOf(p.Protocol)})
	}
	return all
}

var comment = lazyregexp.New(`#.*`)

// tcpPorts skips zeros.
func tcpPorts(numbers []int) (ports []api.PortMapping) {
	for _, n := range numbers {
		if n != 0 {
			ports = append(ports, api.PortMapping{Container: n})
		}
	}
	return ports
}

// udpPorts are the usual ports of DNS, NTP, SNMP, syslog, Jaeger's agent, StatsD and GELF, whose clients seldom name
// the protocol.
var udpPorts = []int{53, 123, 161, 162, 514, 6831, 6832, 8125, 9125, 12201}

// mayUseUDP reports whether a call to a port of the service that names no protocol may use UDP.
func (s *service) mayUseUDP(port int) bool {
	return slices.Contains(udpPorts, port) || slices.ContainsFunc(s.config.Ports, func(p types.ServicePortConfig) bool {
		return int(p.Target) == port && protocolOf(p.Protocol) == api.ProtocolUDP
	})
}

func (s *service) exposedPorts() (ports []api.PortMapping) {
	for _, text := range s.config.Expose {
		numbers, protocol, _ := strings.Cut(text, "/")
		from, to, _ := strings.Cut(numbers, "-")
		first, _ := strconv.ParseUint(from, 10, 16)
		last, _ := strconv.ParseUint(to, 10, 16) // 0 without a range
		for port := max(first, 1); port <= max(first, last); port++ {
			ports = append(ports, api.PortMapping{Container: int(port), Protocol: protocolOf(protocol)})
		}
	}
	return ports
}
