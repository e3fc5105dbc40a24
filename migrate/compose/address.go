package compose

import (
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// address is a place in a text at which the name of a service stands for a host.
type address struct {
	scheme          string // in lower case
	port            int
	hasVariablePort bool
	nearUDP         bool // whether the text around it mentions UDP, as in db:53/udp
}

func (a address) mapping(port int) api.PortMapping {
	switch {
	case strings.Contains(a.scheme, "udp"):
		return api.PortMapping{Container: port, Protocol: api.ProtocolUDP}
	case a.nearUDP && a.scheme != "tcp" && !strings.HasPrefix(a.scheme, "http"):
		return api.PortMapping{Container: port, Protocol: api.ProtocolBoth}
	}
	return api.PortMapping{Container: port}
}

var (
	// Many services are named like their user or database, so the name alone is no evidence.
	beforeHost = lazyregexp.New(
		`(?://|@|(?:host|server|source|addr|ur[il]|endpoint|node|broker)\w*["']?[=: ]+|-h ?)["']?$`)
	afterHost  = lazyregexp.New(`^(?:$|[^\w.:@-]|:\$)`)
	portSuffix = lazyregexp.New(`^:(\d{1,5})(?:$|[^\w@.])`)
	scheme     = lazyregexp.New(`([a-z][a-z0-9+]*)://$`)
)

// addressAt returns the address whose host is text[start:end], if that is a host. The text is in lower case.
func addressAt(text string, start, end int) (a address, ok bool) {
	const context = 64 // in bytes; a limit keeps the time linear in the length of the text
	before, after := text[max(0, start-context):start], text[end:min(len(text), end+context)]
	if match := scheme().FindStringSubmatch(before); match != nil {
		a.scheme = match[1]
	}
	restOfLine, _, _ := strings.Cut(after, "\n")
	a.nearUDP = strings.Contains(before[strings.LastIndexByte(before, '\n')+1:]+restOfLine, "udp")
	a.hasVariablePort = strings.HasPrefix(after, ":$")
	if match := portSuffix().FindStringSubmatch(after); match != nil {
		a.port = parsePort(match[1])
		return a, true
	}
	return a, beforeHost().MatchString(before) && afterHost().MatchString(after)
}

// scannedText is a text with an index of the services that it names.
type scannedText struct {
	text
	names     []hostName
	addresses map[string][]address // by host, in lower case
	// arguments are the words of a command or a variable's value.
	arguments    map[string]bool
	pairs        []setting
	pairsByValue map[string][]int // indexes of pairs, by value in lower case
}

// imageLine matches the lines of a copied file in which postgres:17 is an image, not an address.
var imageLine = lazyregexp.New(`(?m)^\s*(image:|FROM ).*$`)

func (t text) scan(hosts hostNames) *scannedText {
	t.value = imageLine().ReplaceAllString(t.value, "")
	s, lower := &scannedText{text: t, addresses: map[string][]address{}}, strings.ToLower(t.value)
	for _, span := range word().FindAllStringIndex(lower, -1) {
		name := strings.TrimPrefix(lower[span[0]:span[1]], "-h") // as in mysql -hdb
		if hosts[name] == nil {
			continue
		}
		addresses, isListed := s.addresses[name]
		if !isListed {
			s.names = append(s.names, hosts[name]...)
		}
		if a, ok := addressAt(lower, span[1]-len(name), span[1]); ok {
			addresses = append(addresses, a)
		}
		s.addresses[name] = addresses
	}
	if len(s.names) == 0 {
		return s
	}
	s.arguments, s.pairs, s.pairsByValue = t.argumentSet(), t.settings(), map[string][]int{}
	for i, pair := range s.pairs {
		value := strings.ToLower(pair.value)
		s.pairsByValue[value] = append(s.pairsByValue[value], i)
	}
	return s
}

// Variables that have the name of a service by coincidence, as in POSTGRES_USER=app.
var (
	identityVariable = lazyregexp.New(`(?i)user|pass|pwd|secret|name$|schema|role|mode$|env$|profile`)
	databaseVariable = lazyregexp.New(`(?i).(db|database)$`)
)

func (t text) argumentSet() map[string]bool {
	value := t.value
	if t.isVariable() {
		if _, value, _ = strings.Cut(value, "="); identityVariable().MatchString(t.variableName()) {
			return nil
		}
	} else if !t.isCommand() && t.at != "healthcheck.test" {
		return nil
	}
	words := map[string]bool{}
	for w := range strings.FieldsFuncSeq(value, func(r rune) bool { return strings.ContainsRune(" \t\n,;=\"'[]", r) }) {
		words[w] = true
	}
	return words
}

func (t text) variableName() string { return strings.TrimPrefix(t.at, "environment.") }

// hasArgument reports whether one of the arguments may be the name of a service.
func (t *scannedText) hasArgument(n hostName) bool {
	namesDatabase := t.isVariable() && databaseVariable().MatchString(t.variableName())
	return t.arguments[n.name] && (!namesDatabase || knownServers[n.service.imageName()].port != 0)
}

// isOneWord reports whether the text is a variable whose value is a single word.
func (t *scannedText) isOneWord() bool { return t.isVariable() && len(t.arguments) == 1 }
