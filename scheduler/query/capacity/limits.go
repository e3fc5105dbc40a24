package capacity

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// limits tracks how many more tasks of a lane its job's `limits` allow.
type limits struct {
	max   map[string]int
	taken map[limitKey]int64
}

type limitKey struct{ attribute, value string }

// limitsOf counts the tasks of a lane's job that stay beyond the horizon. Those that its deploy replaces do not.
func (l *load) limitsOf(s *State, w *lane) limits {
	out := limits{max: w.spec.Limits, taken: map[limitKey]int64{}}
	if len(out.max) == 0 {
		return out
	}
	for _, t := range l.running {
		isReplaced := t.Run == "" && t.Deploy != w.deploy
		if t.Job != w.job || isReplaced || t.StopAt != 0 || l.remainingTime(t, s.Now) < l.horizon {
			continue
		}
		out.taken[limitKey{"host", t.Host}]++
		for attribute, value := range t.PlacedOn {
			if attribute != "host" {
				out.taken[limitKey{attribute, value}]++
			}
		}
	}
	return out
}

// room returns how many more tasks may run on an agent, and the attribute that decides it. Each new machine is another
// host.
func (m limits) room(a *placement.Status, isNew bool) (n int64, attribute string) {
	n = math.MaxInt32
	for _, name := range slices.Sorted(maps.Keys(m.max)) {
		left := int64(m.max[name])
		if value, _ := a.Value(name); !isNew || name != "host" {
			left -= m.taken[limitKey{name, value}]
		}
		if left < n {
			n, attribute = max(left, 0), name
		}
	}
	return n, attribute
}

// take counts up to n more tasks on an agent, and returns how many the limits allow.
func (m limits) take(a *placement.Status, isNew bool, n int64) int64 {
	room, _ := m.room(a, isNew)
	n = min(n, room)
	for name := range m.max {
		value, _ := a.Value(name)
		m.taken[limitKey{name, value}] += n
	}
	return n
}

// blocker returns why the limits allow no task on a new machine, or "".
func (m limits) blocker(machine *placement.Status) string {
	n, attribute := m.room(machine, true)
	if n > 0 {
		return ""
	}
	value, _ := machine.Value(attribute)
	return fmt.Sprintf("its limit of %d per %s allows no more tasks with %[2]s %s", m.max[attribute], attribute, value)
}

// allowance returns how many of n tasks the limits allow at once, on the agents and any number of new machines.
func (m limits) allowance(agents []placement.Status, machine *placement.Status, n int) int {
	left := int64(n)
	for i := 0; i < len(agents) && left > 0; i++ {
		if agents[i].UnschedulableReason() == "" {
			left -= m.take(&agents[i], false, left)
		}
	}
	for taken := int64(1); left > 0 && taken > 0; left -= taken {
		taken = m.take(machine, true, left)
	}
	return n - int(left)
}
