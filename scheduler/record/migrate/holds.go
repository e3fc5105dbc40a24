package migrate

import (
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Up to 7f30900c, a machine had one Hold, into which each request was merged, and an area had one AreaHold.

// areaRequestNumber is the number of the request that an AreaHold becomes.
const areaRequestNumber = 1

// oldHolds has the records that splitHolds reads.
type oldHolds struct {
	machines map[string]*record.Hold     // by host
	areas    map[string]*record.AreaHold // by area
	agents   map[string]*record.Agent    // by host
	migrated map[string]bool             // keys of the requests and machines that exist already
}

func newOldHolds() oldHolds {
	return oldHolds{
		machines: map[string]*record.Hold{},
		areas:    map[string]*record.AreaHold{},
		agents:   map[string]*record.Agent{},
		migrated: map[string]bool{},
	}
}

func (o oldHolds) add(key string, m record.Message) {
	switch m := m.(type) {
	case *record.Hold:
		o.machines[m.Host] = m
	case *record.AreaHold:
		o.areas[m.Area] = m
	case *record.Agent:
		if other := o.agents[m.Host]; other == nil || other.Id < m.Id {
			o.agents[m.Host] = m
		}
	case *record.HoldRequest, *record.HeldMachine:
		o.migrated[key] = true
	}
}

// splitHolds turns holds into requests and the progress of machines. The holds of areas go last, since the machines
// are converted from them.
func (s *snapshot) splitHolds() {
	o := s.holds
	areas := slices.Sorted(maps.Keys(o.areas))
	exempt := map[string][]string{} // areas by host
	for _, area := range areas {
		if key := record.HoldRequestKey("", area, areaRequestNumber); !o.migrated[key] {
			r := requestOf(o.areas[area].Hold)
			r.Area, r.Number = area, areaRequestNumber
			s.store(Write{key, r})
		}
		for _, host := range o.areas[area].Except {
			exempt[host] = append(exempt[host], area)
		}
	}
	hosts := slices.AppendSeq(slices.Collect(maps.Keys(o.machines)), maps.Keys(exempt))
	slices.Sort(hosts)
	for _, host := range slices.Compact(hosts) {
		if !o.migrated[record.HeldMachineKey(host)] {
			s.store(o.convertMachine(host, areas, exempt[host])...)
		}
	}
	for _, area := range areas {
		s.store(Write{Key: record.AreaHoldKey(area)})
	}
}

// machineConversion collects the new records of one machine.
type machineConversion struct {
	oldHolds
	rec    *record.HeldMachine
	writes []Write
}

// convertMachine returns the change for a machine that has a hold, or is exempt from those of some areas.
func (o oldHolds) convertMachine(host string, areas, exempt []string) Change {
	old := o.machines[host]
	c := machineConversion{oldHolds: o, rec: &record.HeldMachine{
		Host: host, DrainedAt: old.GetDrainedAt(), Awaits: old.GetAwaits(), GoneAt: old.GetGoneAt(),
	}}
	c.addHold(old)
	for _, area := range exempt {
		c.addAreaTurn(area, record.TurnState_TURN_STATE_ENDED)
	}
	if old != nil {
		for _, area := range areas {
			c.addOverriddenDrain(old, area)
		}
		c.writes = append(c.writes, Write{Key: record.HoldKey(host)})
	}
	return append(c.writes, Write{record.HeldMachineKey(host), c.rec})
}

// addHold converts a hold, which may be nil, after the ones that it has suspended.
func (c *machineConversion) addHold(old *record.Hold) {
	if old == nil {
		return
	}
	c.addHold(old.Suspended)
	r := requestOf(old)
	turn := hold.NewTurn(r, old.Agent)
	if !old.Waits {
		turn.State = record.TurnState_TURN_STATE_STARTED
		turn.Deadline = old.Deadline
	}
	if !old.Waits && old.Lasts != 0 {
		turn.Until = old.Until
	}
	if !old.Drain && old.List != "" {
		c.rec.KeptBatch = old.List
	}
	followsWindow := !old.Planned && old.Patience == 0 && turn.Deadline != 0
	if followsWindow { // the next list of agents has the rest of the window
		window := &record.Hold{Drain: true, Planned: true, By: hold.ByMesos, At: old.At, Agent: old.Agent,
			Until: old.Until, Deadline: old.Deadline, Reason: "maintenance is planned"}
		c.addHold(window)
		turn.Deadline = 0
	}
	if c.isAreasRequest(old, r) {
		turn.Area, turn.Number = old.Area, areaRequestNumber
		c.rec.Turns = append(c.rec.Turns, turn)
		return
	}
	r.Host, r.Number = c.rec.Host, uint64(len(c.writes)+1)
	turn.Number = r.Number
	c.rec.Turns = append(c.rec.Turns, turn)
	c.writes = append(c.writes, Write{record.HoldRequestKey(r.Host, "", r.Number), r})
	c.addAreaTurn(old.Area, record.TurnState_TURN_STATE_ENDED) // a request by name had changed the area's
}

// isAreasRequest reports whether a machine's hold, whose request is r, is still the one that its area gave it.
func (c *machineConversion) isAreasRequest(old *record.Hold, r *record.HoldRequest) bool {
	area := c.areas[old.Area]
	if area == nil || c.hasTurn(old.Area) {
		return false
	}
	ofArea := requestOf(area.Hold)
	return r.At == ofArea.At && r.Until == ofArea.Until && r.BatchId == ofArea.BatchId && hold.Repeats(r, ofArea)
}

// addOverriddenDrain accounts for the drain of an area that a machine's other hold has kept from applying. Core would
// take the machine for a newcomer, and so might move its tasks, or give them a deadline.
func (c *machineConversion) addOverriddenDrain(old *record.Hold, area string) {
	drain := c.areas[area].Hold
	isMember, isKnown := c.isInArea(area)
	if !drain.GetDrain() || isKnown && !isMember {
		return
	}
	switch movesTasks := old.Drain && !old.Waits && !old.Planned; {
	case !movesTasks || !isKnown:
		c.addAreaTurn(area, record.TurnState_TURN_STATE_ENDED)
	case drain.List != "":
		c.addAreaTurn(area, record.TurnState_TURN_STATE_WAITING)
	default:
		c.addAreaTurn(area, record.TurnState_TURN_STATE_STARTED)
	}
}

// isInArea reports whether the machine's agent is in an area. Early releases have recorded no attributes.
func (c *machineConversion) isInArea(area string) (isMember, isKnown bool) {
	agent := c.agents[c.rec.Host]
	if agent == nil { // it has no tasks, and joins its areas if it returns
		return false, true
	}
	name, value, _ := strings.Cut(area, "=")
	if name == "host" || name == "hostname" {
		return value == agent.Host, true
	}
	for pair := range slices.Chunk(agent.Attributes, 2) {
		if slices.Equal(pair, []string{name, value}) {
			return true, true
		}
	}
	return false, len(agent.Attributes) > 0
}

// addAreaTurn gives the machine a turn for an area's request, as its oldest, unless it has one or there is no request.
func (c *machineConversion) addAreaTurn(area string, state record.TurnState) {
	if c.areas[area] == nil || c.hasTurn(area) {
		return
	}
	agent := c.machines[c.rec.Host].GetAgent()
	turn := &record.HoldTurn{Area: area, Number: areaRequestNumber, State: state, Agent: agent}
	c.rec.Turns = slices.Insert(c.rec.Turns, 0, turn)
}

func (c *machineConversion) hasTurn(area string) bool {
	return slices.ContainsFunc(c.rec.Turns, func(t *record.HoldTurn) bool { return t.Area == area })
}

// requestOf returns the request that would give a machine a hold, without its selector and number.
func requestOf(old *record.Hold) *record.HoldRequest {
	r := &record.HoldRequest{Kind: hold.Freeze, By: old.GetBy(), At: old.GetAt(), Reason: old.GetReason(),
		Duration: old.GetLasts(), DrainTimeout: old.GetPatience(), Unchecked: old.GetUnchecked()}
	if r.Duration == 0 {
		r.Until = old.GetUntil()
	}
	switch {
	case old.GetPlanned():
		r.Kind = hold.Maintenance
	case old.GetDecommission():
		r.Kind = hold.Decommission
	case old.GetDrain():
		r.Kind = hold.Drain
	}
	if r.Kind == hold.Drain || r.Kind == hold.Decommission {
		r.BatchId, r.BatchSize = old.List, old.Batch
	}
	return r
}
