package placement

import "slices"

// takePorts takes a port for each one of a class, in the order of its spec.
func (p *Placer) takePorts(a *agent, cl *Class) []uint32 {
	if cl.ports == 0 {
		return nil
	}
	a.nports -= cl.ports
	for _, f := range cl.fixedPorts {
		a.dropPort(f.number, rangeOf(a.ports, f.number))
	}
	taken := a.assignPorts(cl.ports-len(cl.fixedPorts), p.portReservations.counts, cl.withheldPorts(a))
	for _, f := range cl.fixedPorts {
		taken = slices.Insert(taken, f.index, f.number)
	}
	return taken
}

// withheldPorts returns the unused ports of an agent that must not be assigned to a class, since they are the fixed
// ports of instances that can run nowhere else.
func (cl *Class) withheldPorts(a *agent) (ports []uint32) {
	if cl.ports == len(cl.fixedPorts) {
		return nil
	}
	for _, c := range a.placer.portClaims[a.host] {
		if !c.isPinned || c.at.Agent != a.id || !c.blocks(cl, a) {
			continue
		}
		isUnused := rangeOf(a.ports, c.port) >= 0 || (len(a.offers) == 0 && a.portHolders()[c.port] == "")
		if isUnused && !cl.hasFixedPort(fixedPort{number: c.port}) && !slices.Contains(ports, c.port) {
			ports = append(ports, c.port)
		}
	}
	return ports
}

// portsOn returns how many of an agent's available ports a class may take.
func (cl *Class) portsOn(a *agent) int { return max(a.availablePorts()-len(cl.withheldPorts(a)), 0) }

// roomOn returns what a class may take of some amounts of an agent, and of its ports.
func (cl *Class) roomOn(a *agent, free Amounts) Charge {
	return Charge{cl.usable(a, free), int64(cl.portsOn(a))}
}

// assignPorts takes n ports in rotation, so that a freed port is not reused immediately. The fixed ports of jobs go
// last, and the withheld ones never.
func (a *agent) assignPorts(n int, fixed portCounts, withheld []uint32) []uint32 {
	if n == 0 {
		return nil
	}
	taken, from := make([]uint32, 0, n), a.nextPort
	skip := func(port uint32) bool { return fixed.has(port) || slices.Contains(withheld, port) }
	for len(taken) < n {
		port, i := a.findPort(from, skip)
		if i < 0 {
			fixed = nil
			port, i = a.findPort(from, skip)
		}
		a.dropPort(port, i)
		taken, from = append(taken, port), port+1
	}
	slices.Sort(taken)
	a.nextPort = taken[n-1] + 1
	return taken
}

// firstDefaultPort is the first port that Mesos offers by default. Operators offer lower ones for use as fixed ports.
const firstDefaultPort = 31000

// findPort is firstPort for an agent. Ports below firstDefaultPort go last. Otherwise, those that Mesos reserves for
// the role go first.
func (a *agent) findPort(from uint32, skip func(uint32) bool) (port uint32, index int) {
	for _, lowest := range [...]uint32{firstDefaultPort, 0} {
		for _, ports := range [...][]PortRange{a.ports[:a.reserved], a.ports} {
			if port, i := firstPort(ports, max(from, lowest), lowest, skip); i >= 0 {
				return port, i
			}
		}
	}
	return 0, -1
}

// firstPort returns the first port that is at least from, or else the first that is at least lowest, and the index of
// its range. The index is -1 if all those are skipped.
func firstPort(ports []PortRange, from, lowest uint32, skip func(uint32) bool) (port uint32, index int) {
	for i, r := range ports {
		for port := max(r.First, from); port <= r.Last; port++ {
			if !skip(port) {
				return port, i
			}
		}
	}
	if from == lowest {
		return 0, -1
	}
	return firstPort(ports, lowest, lowest, skip)
}

// rangeOf returns the index of the range that has a port, or -1.
func rangeOf(ranges []PortRange, port uint32) int {
	return slices.IndexFunc(ranges, func(r PortRange) bool { return r.First <= port && port <= r.Last })
}

// dropPort removes a port from the range with an index.
func (a *agent) dropPort(port uint32, i int) {
	r := a.ports[i]
	var rest []PortRange
	if port > r.First {
		rest = append(rest, PortRange{r.First, port - 1})
	}
	if port < r.Last {
		rest = append(rest, PortRange{port + 1, r.Last})
	}
	a.ports = slices.Replace(a.ports, i, i+1, rest...)
	if i < a.reserved {
		a.reserved += len(rest) - 1
	}
}
