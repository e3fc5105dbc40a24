package placement

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// portClaim keeps a port of a machine for a job while none of its tasks uses it. DESIGN.md lists when claims end.
type portClaim struct {
	// at has the owner and the agent. It is the task that has left the port, or stands in for a volume's instance.
	at         *record.Task
	port       uint32
	production bool
	// isPinned means that the owner can run nowhere else, so the port is not even assigned as an agent's last one.
	isPinned    bool
	reservation *ReservedInstance // nil without volumes, and in quarantine
}

// isFor reports whether a class is being placed for the claim's owner.
func (c portClaim) isFor(cl *Class, a *agent) bool {
	r := c.reservation
	if r == nil {
		return c.at.Job == cl.Job
	}
	return r == a.placer.stopping || (cl.binding != nil && r.isOf(cl.Job, cl.binding.Instance))
}

// blocks reports whether the claim keeps a class from its port. Other stages keep none from production. But a
// reservation has its ports on record, so production has to preempt it to get one by number.
func (c portClaim) blocks(cl *Class, a *agent) bool {
	switch {
	case c.isFor(cl, a):
		return false
	case c.production || !cl.Production:
		return true
	case c.reservation != nil && cl.namesPort(c.port):
		return a.cleared == nil || !c.reservation.yieldsTo(cl, a)
	}
	return false
}

// claimantOf returns the job whose claim keeps a class from a port that it names, or "".
func (cl *Class) claimantOf(a *agent, port uint32) (job string) {
	for _, c := range a.placer.portClaims[a.host] {
		if c.port != port {
			continue
		}
		if c.isPinned && c.isFor(cl, a) {
			return ""
		}
		if c.blocks(cl, a) {
			job = c.at.Job
		}
	}
	return job
}

// PinPorts claims the ports of a volume's instance. r is nil if its job is quarantined.
func (p *Placer) PinPorts(at *record.Task, production bool, r *ReservedInstance) {
	for _, port := range at.Ports {
		c := portClaim{at: at, port: port, production: production, isPinned: true, reservation: r}
		p.portClaims[at.Host] = append(p.portClaims[at.Host], c)
	}
}

// KeepPorts claims the named ports of a service's task that has ended, unless another job has a right to them.
func (p *Placer) KeepPorts(t *record.Task, cl *Class) {
	if !cl.isService || cl.isReserved() {
		return
	}
	a := p.agentOrStandIn(t.Agent, t.Host)
	for _, port := range cl.namedPorts() {
		isPreempted := a.isPreempted() && a.claim.class.Job != cl.Job && a.claim.class.namesPort(port)
		isOwn := func(c portClaim) bool { return c.port == port && !c.isPinned && c.isFor(cl, a) }
		if !isPreempted && cl.rivalFor(a, port) == "" && !slices.ContainsFunc(p.portClaims[t.Host], isOwn) {
			c := portClaim{at: t, port: port, production: cl.Production}
			p.portClaims[t.Host] = append(p.portClaims[t.Host], c)
			cl.siblings.keptPorts = append(cl.siblings.keptPorts, c)
		}
	}
}

// ExpireKeptPorts ends the claims that a job's current class, which may be nil, does not need.
func (p *Placer) ExpireKeptPorts(s *Siblings, cl *Class) {
	s.keptPorts = slices.DeleteFunc(s.keptPorts, func(kept portClaim) bool {
		if cl != nil && s.live < cl.Wanted() && cl.namesPort(kept.port) {
			return false
		}
		p.dropPortClaims(kept.at.Host, func(c portClaim) bool { return c == kept })
		for _, a := range p.agentsOn(kept.at.Host) {
			p.Recheck(a.id)
		}
		return true
	})
}

func (p *Placer) dropPortClaims(host string, hasEnded func(portClaim) bool) {
	p.portClaims[host] = slices.DeleteFunc(p.portClaims[host], hasEnded)
	if len(p.portClaims[host]) == 0 {
		delete(p.portClaims, host)
	}
}
