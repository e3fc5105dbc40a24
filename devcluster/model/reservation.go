package model

import (
	"slices"
	"strings"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
)

// qualifier sets a resource apart from others of its name. Plain resources have none. It is never modified.
type qualifier struct {
	reservations []mesos.Resource_ReservationInfo
	disk         *mesos.Resource_DiskInfo
	key          string // has the fields that Mesos compares
}

func newQualifier(reservations []mesos.Resource_ReservationInfo, disk *mesos.Resource_DiskInfo) *qualifier {
	if len(reservations) == 0 && disk == nil {
		return nil
	}
	parts := []string{disk.GetSource().GetMount().GetRoot(), disk.GetPersistence().GetID()}
	for _, r := range reservations {
		parts = append(parts, r.GetType().String(), r.GetRole(), r.GetPrincipal())
		parts = append(parts, slices.Sorted(slices.Values(formatLabels(r.Labels)))...)
	}
	return &qualifier{reservations, disk, strings.Join(parts, "\x00")}
}

func formatLabels(labels *mesos.Labels) (out []string) {
	for _, l := range labels.GetLabels() {
		out = append(out, l.Key+": "+l.GetValue())
	}
	return out
}

func (q *qualifier) equal(other *qualifier) bool {
	return q == other || q != nil && other != nil && q.key == other.key
}

// String formats the qualifier as in Mesos's error messages.
func (q *qualifier) String() (text string) {
	if q == nil {
		return ""
	}
	var reservations []string
	for _, r := range q.reservations {
		reservations = append(reservations, formatReservation(r))
	}
	if reservations != nil {
		text += "(reservations: [" + strings.Join(reservations, ",") + "])"
	}
	var disk []string
	if source := q.disk.GetSource(); source != nil {
		disk = append(disk, "MOUNT:"+source.GetMount().GetRoot())
	}
	if p := q.disk.GetPersistence(); p != nil {
		disk = append(disk, p.ID+":"+q.disk.Volume.GetContainerPath())
	}
	if disk != nil {
		text += "[" + strings.Join(disk, ",") + "]"
	}
	return text
}

func formatReservation(r mesos.Resource_ReservationInfo) string {
	fields := []string{r.GetType().String(), r.GetRole()}
	if r.Principal != nil {
		fields = append(fields, *r.Principal)
	}
	if r.Labels != nil {
		fields = append(fields, "{"+strings.Join(formatLabels(r.Labels), ", ")+"}")
	}
	return "(" + strings.Join(fields, ",") + ")"
}

// reservation returns the most refined reservation, or nil if the resource is unreserved.
func (q *qualifier) reservation() *mesos.Resource_ReservationInfo {
	if q == nil || len(q.reservations) == 0 {
		return nil
	}
	return &q.reservations[len(q.reservations)-1]
}

func (q *qualifier) isDynamic() bool {
	return q.reservation().GetType() == mesos.Resource_ReservationInfo_DYNAMIC
}

// isCheckpointed reports whether the resource results from an operation, so that its agent must store it.
func (q *qualifier) isCheckpointed() bool { return q.isDynamic() || q.isVolume() }

func (q *qualifier) isVolume() bool { return q != nil && q.disk.GetPersistence() != nil }

// isIndivisible reports whether the resource is a volume or a mount disk.
func (q *qualifier) isIndivisible() bool { return q != nil && q.disk != nil }

// withoutVolume returns the disk that a volume is made of. It returns other resources unchanged.
func (r resource) withoutVolume() resource {
	if r.isVolume() {
		var disk *mesos.Resource_DiskInfo
		if r.disk.Source != nil {
			disk = &mesos.Resource_DiskInfo{Source: r.disk.Source}
		}
		r.qualifier = newQualifier(r.reservations, disk)
	}
	return r
}

// unreserved returns a reserved resource without its most refined reservation.
func (r resource) unreserved() resource {
	r.qualifier = newQualifier(r.reservations[:len(r.reservations)-1], r.disk)
	return r
}

// asConfigured returns a resource as it is in the agent's flags.
func (r resource) asConfigured() resource {
	for r.isDynamic() {
		r = r.unreserved()
	}
	return r.withoutVolume()
}

// convert returns the sum of f's results.
func (b bag) convert(f func(resource) resource) (out bag) {
	for _, r := range b {
		out = out.add(bag{f(r)})
	}
	return out
}

func (b bag) isPlain() bool {
	for i := range b {
		if b[i].qualifier != nil {
			return false
		}
	}
	return true
}

// quantities returns b without qualifiers. The result may be b itself.
func (b bag) quantities() bag {
	if b.isPlain() {
		return b
	}
	return b.convert(func(r resource) resource {
		r.qualifier = nil
		return r
	})
}

// checkpointed returns a copy of the dynamic reservations and the volumes.
func (b bag) checkpointed() (out bag) {
	for i := range b {
		if b[i].isCheckpointed() {
			out = append(out, b[i])
		}
	}
	return out.clone()
}

// availableTo returns the resources that are not reserved for other roles. The result may share memory with b.
func (b bag) availableTo(role string) bag {
	if b.isPlain() {
		return b
	}
	return slices.DeleteFunc(slices.Clone(b), func(r resource) bool {
		return r.reservation() != nil && !isWithin(role, r.reservation().GetRole())
	})
}

// hasVolume reports whether b has a volume with v's role and ID.
func (b bag) hasVolume(v resource) bool {
	return slices.ContainsFunc(b, func(r resource) bool {
		return r.isVolume() && r.disk.Persistence.ID == v.disk.Persistence.ID &&
			r.reservation().GetRole() == v.reservation().GetRole()
	})
}

// addLegacyReservation adds the fields that described a reservation before Mesos 1.4. They cannot describe a refined
// one.
func addLegacyReservation(r *mesos.Resource) {
	if len(r.Reservations) != 1 {
		return
	}
	x := r.Reservations[0]
	r.Role = x.Role
	if x.GetType() == mesos.Resource_ReservationInfo_DYNAMIC {
		r.Reservation = &mesos.Resource_ReservationInfo{Principal: x.Principal, Labels: x.Labels}
	}
}

// hasValidReservations reports whether a resource is reserved, and each further reservation is a dynamic one for a
// descendant of the previous role.
func hasValidReservations(r *mesos.Resource) bool {
	for i := 1; i < len(r.Reservations); i++ {
		parent, child := r.Reservations[i-1].GetRole(), r.Reservations[i].GetRole()
		isDynamic := r.Reservations[i].GetType() == mesos.Resource_ReservationInfo_DYNAMIC
		if !isDynamic || child == parent || !isWithin(child, parent) {
			return false
		}
	}
	return len(r.Reservations) > 0
}
