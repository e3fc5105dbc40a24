package marathon

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

// Network modes, as Docker's section of an app spells them.
const (
	modeHost   = "HOST"
	modeBridge = "BRIDGE"
	modeUser   = "USER"
	modeNone   = "NONE"
)

// port is a port of an app, or an endpoint of a pod.
type port struct {
	api.PortMapping
	from       value
	name       string // of the job's port that has its traffic
	oldName    string
	declared   int // N of the variable PORT_N
	service    int
	isInternal bool // it had no port of the agent
}

func (p port) listenPort() string { return "$(PORT_" + variableName(p.name) + ")" }

func (b *builder) hostPort(p port) string {
	if b.Spec.Network == api.NetworkBridge {
		return "$(PERIGEE_HOST_PORT_" + variableName(p.name) + ")"
	}
	return p.listenPort()
}

// networksMode returns the mode of a list of networks, the form since Marathon 1.5.
func networksMode(networks value) string {
	modes := map[string]string{"container": modeUser, "container/bridge": modeBridge, "host": modeHost}
	mode := ""
	for _, network := range networks.items() {
		next := modes[network.get("mode").enum("container", "container/bridge", "host")]
		if mode != "" && mode != next {
			network.failf("has another mode than the network before it: leave out one of them")
		}
		mode = next
	}
	return cmp.Or(mode, modeHost)
}

func dockerMode(network value) string { return network.enum(modeHost, modeBridge, modeUser, modeNone) }

func appMode(app value) (mode string, from value) {
	networks, old, address := app.get("networks"), app.get("container.docker.network"), app.get("ipAddress")
	switch {
	case len(networks.items()) > 0:
		if old.isSet() && dockerMode(old) != networksMode(networks) {
			old.failf("contradicts networks: leave out one of them")
		}
		return networksMode(networks), networks
	case old.isSet() || !address.isSet():
		return dockerMode(old), old
	case address.get("networkName").text() == "mesos-bridge":
		return modeBridge, address
	}
	return modeUser, address
}

// networkNames returns the names in a list of networks.
func networkNames(networks value) (names []value) {
	for _, network := range networks.items() {
		names = append(names, network.get("name"))
	}
	return names
}

// setNetwork sets the mode. The names apply only to modeUser.
func (b *builder) setNetwork(mode string, from value, names ...value) {
	names = slices.DeleteFunc(names, func(name value) bool {
		return name.text() == "" || name.text() == "mesos-bridge"
	})
	if mode != modeUser {
		for _, name := range names {
			b.note(migrate.Ignored, name, "only a container network has a name")
		}
	}
	switch {
	case mode == modeHost:
	case mode == modeNone:
		b.Spec.Network = api.NetworkNone
	case b.Spec.Image == "":
		b.note(migrate.Missing, from, "a task without an image uses the agent's network, and has no container ports: "+
			"let the program listen on the assigned ones")
	case mode == modeUser && len(names) > 0:
		b.Spec.Network = api.NetworkBridge
		for _, name := range names {
			b.JoinNetwork(name.path, name.text())
		}
	default:
		b.Spec.Network = api.NetworkBridge
		if mode == modeUser {
			b.note(migrate.Decide, from, "names no network, and becomes a bridge network: set `network_name` to the "+
				"old scheduler's default network")
		}
		if !b.isDocker() {
			b.note(migrate.Decide, from, "without Docker, an operator must set `images.cni_network`")
		}
	}
}

// addAppPorts follows Marathon's AppNormalization.
func (b *builder) addAppPorts(app value) {
	mode, from := appMode(app)
	if parameters := app.get("container.docker.parameters"); b.isDocker() && disablesNetwork(parameters) {
		mode, from = modeNone, parameters
	}
	b.setNetwork(mode, from, append(networkNames(app.get("networks")), app.get("ipAddress.networkName"))...)
	definitions := app.get("portDefinitions").or(app.get("ports"))
	mappings := app.get("container.portMappings").or(app.get("container.docker.portMappings"))
	for _, old := range []value{app.get("container.docker.portMappings"), app.get("ipAddress.discovery.ports")} {
		if len(old.items()) == 0 || old.path == mappings.path {
			continue
		}
		if bytes.Equal(old.encode(), mappings.encode()) {
			continue
		}
		if len(mappings.items()) > 0 {
			old.failf("contradicts %s: leave out one of them", mappings.path)
		}
		mappings = old
	}
	switch mode {
	case modeNone:
		b.ignorePorts(definitions, mappings)
	case modeHost:
		b.ignorePorts(mappings)
		b.addPortDefinitions(definitions, app.get("requirePorts").flag(false))
	default:
		b.addPortMappings(mappings, len(definitions.items()), mode == modeUser)
		if len(definitions.items()) > 0 {
			b.note(migrate.Ignored, definitions, "in this network, only their count matters, as in Marathon")
		}
	}
}

func (b *builder) ignorePorts(lists ...value) {
	for _, list := range lists {
		if len(list.items()) > 0 {
			b.note(migrate.Ignored, list, "they do not apply to the app's network, as in Marathon")
		}
	}
}

func (b *builder) addPortDefinitions(definitions value, areFixed bool) {
	if !definitions.isSet() {
		b.addPort(port{oldName: "default"})
	}
	for _, item := range definitions.items() {
		p, number := port{from: item}, item
		if item.isObject() {
			p, number = b.describePort(item), item.get("port")
		}
		p.declared, p.service = portNumber(number), portNumber(number)
		if areFixed {
			p.Host = p.declared
		}
		b.addPort(p)
	}
}

func (b *builder) addPortMappings(mappings value, atLeast int, inOverlay bool) {
	if !mappings.isSet() {
		b.addPort(port{oldName: "default", isInternal: inOverlay})
	}
	for _, item := range mappings.items() {
		p := b.describePort(item)
		p.declared = portNumber(item.get("containerPort").or(item.get("number")))
		p.Container, p.Host = p.declared, portNumber(item.get("hostPort"))
		p.service, p.isInternal = portNumber(item.get("servicePort")), inOverlay && !item.has("hostPort")
		b.addPort(p)
	}
	for range atLeast - len(b.ports) {
		b.addPort(port{from: mappings, isInternal: inOverlay})
	}
}

func portNumber(v value) int {
	if v.integer(0) > 65535 {
		v.failType("a port from 0 to 65535")
	}
	return v.integer(0)
}

// describePort reads the name, protocol and labels of the port that is added next.
func (b *builder) describePort(v value) port {
	p := port{from: v, oldName: v.get("name").text()}
	b.addLabels(PortLabelPrefix(len(b.ports)), v.get("labels"))
	protocol := v.get("protocol")
	text := protocol.node.Text
	if !protocol.node.Scalar() { // in a pod
		text = strings.Join(protocol.texts(), ",")
	}
	switch strings.ToLower(text) {
	case "", "tcp":
	case "udp":
		p.Protocol = api.ProtocolUDP
	case "udp,tcp", "tcp,udp":
		p.Protocol = api.ProtocolBoth
	default:
		b.note(migrate.Decide, protocol, "%s becomes tcp: a port has tcp, udp or tcp+udp", text)
	}
	return p
}

func (b *builder) addPort(p port) port {
	const maxPorts = 100
	s, i := b.Spec, len(b.ports)
	if i == maxPorts {
		b.AddNote(migrate.Missing, "ports", "a job has up to %d ports: the others are left out", maxPorts)
		return p
	}
	name := b.portNames.claim("port", cmp.Or(p.oldName, strconv.Itoa(i)))
	p.name = name
	if s.Network != api.NetworkBridge {
		p.Container = 0
	}
	if p.Host != 0 {
		b.fixPort(&p)
	}
	if p.PortMapping != (api.PortMapping{}) {
		migrate.Put(&s.PortMappings, name, p.PortMapping)
	}
	if p.service != 0 {
		migrate.Put(&s.Labels, ServicePortLabel(i), strconv.Itoa(p.service))
	}
	if p.oldName != "" {
		migrate.Put(&s.Labels, PortNameLabel(i), p.oldName)
	}
	s.Ports, b.ports = append(s.Ports, name), append(b.ports, p)
	return p
}

// fixPort reports a fixed port. If an earlier port has its numbers for the other protocol, that one gets both. p
// remains a port of the job even so, because labels refer to ports by index.
func (b *builder) fixPort(p *port) {
	for _, other := range b.ports {
		if other.Host == p.Host && other.Container == p.Container && other.Protocol != p.Protocol {
			other.Protocol = api.ProtocolBoth
			b.Spec.PortMappings[other.name] = other.PortMapping
			b.note(migrate.Changed, p.from, "%s has port %d for both TCP and UDP; %s gets an assigned port",
				other.name, p.Host, p.name)
			p.name, p.Host = other.name, 0
			return
		}
	}
	b.note(migrate.Decide, p.from, "needs agents that offer port %d, and on which no old task has it", p.Host)
}
