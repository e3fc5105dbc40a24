package core

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// An area is all machines whose agents have the same value of an attribute: rack=r1. The hold of an area
// holds each of its machines, including those that join later.

// InArea reports whether an agent is in an area.
func InArea(a *placement.Status, area string) bool {
	attribute, value, isArea := strings.Cut(area, "=")
	got, ok := a.Value(attribute)
	return isArea && ok && got == value
}

// areaHold is the hold of an area.
type areaHold struct{ entry[*record.AreaHold] }

func (h *holds) editArea(a *areaHold) *record.AreaHold {
	return change(&h.ledger, &a.entry, proto.CloneOf, func(a *record.AreaHold) string {
		return record.AreaHoldKey(a.Area)
	})
}

// holdArea holds an area, and returns how many machines it has now.
func (h *holds) holdArea(area string, template *record.Hold, keepHolds bool) int {
	a := h.areas[area]
	if a == nil {
		a = &areaHold{entryOf(&record.AreaHold{Area: area})}
		h.areas[area] = a
	}
	rec := h.editArea(a)
	requested, before := proto.CloneOf(template), rec.Hold
	requested.Area = area
	rec.Hold, rec.Except = proto.CloneOf(requested), nil
	if before != nil && isRepeatedHold(requested, before) {
		inheritHold(rec.Hold, before)
	}
	hosts := h.hostsIn(area)
	isHeld := func(host string) bool { return h.byHost[host] != nil }
	others := slices.DeleteFunc(slices.Clone(hosts), isHeld)
	held := slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return !isHeld(host) })
	h.holdHosts(requested, held, keepHolds)
	h.holdHosts(rec.Hold, others, false)
	return len(hosts)
}

// hostsIn returns the machines that an area has now.
func (h *holds) hostsIn(area string) (hosts []string) {
	for _, a := range h.placer.Agents() {
		if InArea(&a, area) {
			hosts = append(hosts, a.Host)
		}
	}
	return slices.Compact(hosts)
}

// releaseArea ends the hold of an area, and returns the hosts that were held because of it.
func (h *holds) releaseArea(area string) (hosts []string) {
	a := h.areas[area]
	if a == nil {
		return nil
	}
	h.endArea(a)
	h.dropAreaFreeze(area)
	for host, m := range h.byHost {
		if UserHold(m.rec).GetArea() == area {
			hosts = append(hosts, host)
		}
	}
	slices.Sort(hosts)
	return hosts
}

func (h *holds) endArea(a *areaHold) {
	delete(h.areas, a.rec.Area)
	h.editArea(a)
	a.gone = true
}

// exemptHost keeps the hold of an area from applying to one of its machines again.
func (h *holds) exemptHost(area, host string) {
	if a := h.areas[area]; a != nil {
		rec := h.editArea(a)
		rec.Except = append(rec.Except, host)
	}
}

// exemptFromFreezes keeps machines that a user has activated active, although their areas are frozen.
func (h *holds) exemptFromFreezes(activated map[string]bool) {
	for _, area := range sortedKeys(h.areas) {
		a := h.areas[area]
		if a.rec.Hold.Drain {
			continue
		}
		for _, host := range h.hostsIn(area) {
			if activated[host] && h.userHoldOf(host) == nil && !slices.Contains(a.rec.Except, host) {
				h.exemptHost(area, host)
			}
		}
	}
}

// holdNewcomers holds the machines that have joined an area since it was held.
func (h *holds) holdNewcomers(agents []placement.Status) {
	for _, area := range slices.Sorted(maps.Keys(h.areas)) {
		rec := h.areas[area].rec
		if until := rec.Hold.Until; until != 0 && until <= h.now {
			h.endArea(h.areas[area])
			continue
		}
		var joined []string
		for i := range agents {
			if a := &agents[i]; InArea(a, area) && h.byHost[a.Host] == nil && !slices.Contains(rec.Except, a.Host) &&
				!slices.Contains(joined, a.Host) {
				joined = append(joined, a.Host)
			}
		}
		h.holdHosts(rec.Hold, joined, false)
	}
}
