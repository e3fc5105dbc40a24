package engine

import (
	"strings"

	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Hold returns the state that a machine's holds give it.
func (v *View) Hold(host string) hold.State {
	m, _ := v.records.Get(record.HeldMachineKey(host)).(*record.HeldMachine)
	return hold.Effective(m, v.holdRequest)
}

// Holds yields the machines that are held, with their states, by host name.
func (v *View) Holds(yield func(host string, s hold.State) bool) {
	ascendKind(v.records, record.PrefixHeldMachine, func(m *record.HeldMachine) bool {
		s := hold.Effective(m, v.holdRequest)
		return s.Phase == hold.Active || yield(m.Host, s)
	})
}

// AreaRequests returns the requests that hold an area, given as attribute=value.
func (v *View) AreaRequests(area string) (all []*record.HoldRequest) {
	prefix := record.AreaRequestsPrefix(area)
	for key, m := range v.records.Ascend(prefix) {
		if !strings.HasPrefix(key, prefix) {
			break
		}
		if r := m.(*record.HoldRequest); r.Area == area {
			all = append(all, r)
		}
	}
	return all
}

func (v *View) holdRequest(key string) *record.HoldRequest {
	r, _ := v.records.Get(key).(*record.HoldRequest)
	return r
}
