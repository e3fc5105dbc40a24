package model

import (
	"slices"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
)

// conversion is the effect of an operation on resources. It is empty if the operation is invalid.
type conversion struct{ consumed, converted bag }

// applyOperation applies an operation on reservations or volumes to an agent's total, without waiting for the agent.
// Like Mesos, it silently drops one that is invalid, unauthorized, or needs more than is offered.
func (ma *master) applyOperation(
	f *framework, s *slave, role string, op *mesos.Offer_Operation, offered bag,
) conversion {
	c := ma.conversionOf(f, s, role, op)
	if len(c.consumed) == 0 || !offered.contains(c.consumed) {
		return conversion{}
	}
	s.total = s.total.sub(c.consumed.allocatedTo("")).add(c.converted.allocatedTo(""))
	reserved := s.total.checkpointed()
	ma.sendToAgent(s, func(a *agent) { a.checkpointResources(reserved) })
	return c
}

func (ma *master) conversionOf(f *framework, s *slave, role string, op *mesos.Offer_Operation) conversion {
	isOwn := func(principal string) bool { return f.info.Principal == nil || principal == *f.info.Principal }
	switch op.Type {
	case mesos.Offer_Operation_RESERVE:
		b := operand(op.GetReserve().GetResources(), role, func(r resource) bool {
			isAllowed := isOwn(r.reservation().GetPrincipal()) && !slices.Contains(ma.m.opts.NoReserveRoles, role)
			return isBareReservation(r) && r.reservation().GetRole() == role && isAllowed
		})
		return conversion{b.convert(resource.unreserved), b}
	case mesos.Offer_Operation_UNRESERVE:
		b := operand(op.GetUnreserve().GetResources(), role, isBareReservation)
		return conversion{b, b.convert(resource.unreserved)}
	case mesos.Offer_Operation_CREATE:
		b := operand(op.GetCreate().GetVolumes(), role, func(r resource) bool {
			return isValidVolume(r) && isOwn(r.disk.Persistence.GetPrincipal()) && !s.total.hasVolume(r)
		})
		return conversion{b.convert(resource.withoutVolume), b}
	case mesos.Offer_Operation_DESTROY:
		b := operand(op.GetDestroy().GetVolumes(), role, isValidVolume)
		return conversion{b, b.convert(resource.withoutVolume)}
	case mesos.Offer_Operation_GROW_VOLUME:
		return growth(op.GetGrowVolume(), role)
	}
	return conversion{}
}

func growth(op *mesos.Offer_Operation_GrowVolume, role string) conversion {
	volume := operand([]mesos.Resource{op.GetVolume()}, role, isValidVolume)
	addition := operand([]mesos.Resource{op.GetAddition()}, role, func(r resource) bool {
		return !r.isIndivisible() && volume.convert(resource.withoutVolume).find(&r) >= 0
	})
	if addition == nil {
		return conversion{}
	}
	grown := volume[0]
	grown.milli += addition[0].milli
	return conversion{volume.add(addition), bag{grown}}
}

// operand returns an operation's resources, or nil unless all are well-formed, reserved, and valid.
func operand(resources []mesos.Resource, role string, isValid func(resource) bool) (out bag) {
	for i := range resources {
		r := &resources[i]
		if invalidResource(r) != "" || !hasValidReservations(r) {
			return nil
		}
		for _, entry := range bagOf(resources[i:i+1], role) {
			if !isValid(entry) || entry.isVolume() && out.hasVolume(entry) {
				return nil
			}
			out = out.add(bag{entry})
		}
	}
	return out
}

// isBareReservation reports whether a resource is dynamically reserved, and not a volume.
func isBareReservation(r resource) bool { return r.isDynamic() && !r.isVolume() }

func isValidVolume(r resource) bool {
	return r.name == "disk" && r.isVolume() && validateID(r.disk.Persistence.ID) == nil &&
		r.disk.Volume != nil && r.disk.Volume.HostPath == nil && r.disk.Volume.GetMode() == mesos.RW
}
