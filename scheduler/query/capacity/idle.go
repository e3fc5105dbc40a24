package capacity

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// headroom is the factor by which a cluster should exceed its demand, so that the next runs do not bring back the
// machine that was just removed.
const headroom = 1.2

// Idle returns up to limit agents in the order in which to remove them: first agents without tasks, then agents whose
// runs end soonest, then agents whose services must move. It leaves out agents that the cluster or other frameworks
// need, and reports why there are no more. horizon is in ms.
func Idle(s *State, horizon int64, limit int) *api.IdleAgents {
	l := measure(s, horizon)
	l.index()
	out := &api.IdleAgents{Items: []api.IdleAgent{}}
	var candidates []candidate
	var remaining, empty []placement.Status // the shared agents, as they are and without tasks
	var total placement.Amounts
	for i := range s.Observed.Agents {
		a := &s.Observed.Agents[i]
		if a.UnschedulableReason() != "" {
			continue
		}
		candidates = append(candidates, l.candidate(s, *a))
		if IsShared(a) {
			part := sharedPart(a)
			remaining = append(remaining, *part)
			empty = append(empty, *Resized(*Emptied(part), l.usable(a)))
			total = total.Plus(l.usable(a))
		}
	}
	if l.isShortOfCapacity(s, empty) {
		out.Why = "tasks are waiting for capacity: see `perigee queue`"
		return out
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.services, b.services), cmp.Compare(a.endsIn, b.endsIn), cmp.Compare(a.Host, b.Host))
	})
	for _, c := range candidates {
		if reason := l.irreplaceableReason(&c.Status); reason != "" {
			out.Why = cmp.Or(out.Why, c.Host+": "+reason)
			continue
		}
		left := total.Minus(l.usable(&c.Status))
		if len(remaining) > 1 && l.isTooFull(left) {
			out.Why = cmp.Or(out.Why, c.Host+
				": the others would be too full for the running tasks, and for new runs at the rate of the last hour")
			continue
		}
		rest := slices.DeleteFunc(slices.Clone(remaining), func(a placement.Status) bool { return a.ID == c.ID })
		if reason := l.neededReason(s, c, rest); reason != "" {
			out.Why = cmp.Or(out.Why, c.Host+": "+reason)
			continue
		}
		if len(out.Items) == limit {
			return &api.IdleAgents{Items: out.Items, More: true}
		}
		remaining, total = rest, left
		out.Items = append(out.Items, c.idle())
	}
	return out
}

// irreplaceableReason returns why an agent must stay however much capacity the others have, or "".
func (l *load) irreplaceableReason(a *placement.Status) string {
	if remains := a.Neighbors.Remains(); remains != "" {
		return remains
	}
	roles := slices.Clone(a.Neighbors.Roles)
	for _, r := range a.Roles {
		roles = append(roles, r.Role)
	}
	roles = slices.DeleteFunc(append(roles, a.OtherRole), func(role string) bool { return role == "" })
	switch {
	case len(roles) > 0:
		return "it has a reservation for the role " + roles[0]
	case len(a.Dedications) > 0:
		return "it is dedicated"
	case l.volumeHosts[a.Host], a.Storage != nil && len(a.Storage.Reserved) > 0:
		return "it has persistent volumes"
	}
	return ""
}

// isShortOfCapacity reports whether tasks are pending that some empty agents could run. Tasks that none of them would
// help, for example because of a quota, may wait for days, and must not prevent every removal.
func (l *load) isShortOfCapacity(s *State, empty []placement.Status) bool {
	lanes := slices.DeleteFunc(slices.Clone(l.lanes), func(w *lane) bool {
		return w.blocker() != "" || w.spec.MesosRole != "" || w.spec.Dedicated
	})
	return len(lanes) > maxTrialLanes ||
		slices.ContainsFunc(lanes, func(w *lane) bool { return unplaceableReason(s, empty, w) == "" })
}

// candidate is an agent that may be removed.
type candidate struct {
	placement.Status
	tasks    []*record.Task
	services int
	perAgent int   // instances of per-agent services, which are not in tasks
	endsIn   int64 // expected time until its last run ends, in ms
}

func (l *load) candidate(s *State, a placement.Status) candidate {
	c := candidate{Status: a, tasks: l.hosted[a.ID], perAgent: l.perAgent[a.ID].tasks}
	for _, t := range c.tasks {
		if t.Run == "" {
			c.services++
		} else {
			c.endsIn = max(c.endsIn, l.remainingTime(t, s.Now))
		}
	}
	return c
}

func (c *candidate) idle() api.IdleAgent {
	out := api.IdleAgent{ID: c.ID, Host: c.Host, Tasks: len(c.tasks), Moves: c.services, Summary: "nothing runs there"}
	if c.endsIn != forever {
		out.Ends = millis(c.endsIn / 1000 * 1000)
	}
	switch runs := len(c.tasks) - c.services; {
	case c.services > 0:
		out.Summary = english.Plural(c.services, "instance of a service moves", "instances of services move")
	case runs > 0 && c.endsIn == forever:
		out.Summary = english.Plural(runs, "run ends", "runs end") + " at an unknown time"
	case runs > 0:
		out.Summary = english.Plural(runs, "run ends", "runs end") + " in about " + out.Ends.String()
	case c.perAgent > 0:
		out.Summary = "only per-agent services run there"
	}
	return out
}

// isTooFull reports whether agents with these resources would leave too little headroom.
func (l *load) isTooFull(total placement.Amounts) bool {
	sum := demand{
		l.busy.cpus + l.arriving.cpus, l.busy.memory + l.arriving.memory, l.busy.disk + l.arriving.disk,
		l.busy.gpus + l.arriving.gpus,
	}
	return sum.share(total, float64(l.horizon))*headroom > maxUtilization
}

// neededReason returns why the cluster needs an agent, given those that would be left.
func (l *load) neededReason(s *State, c candidate, rest []placement.Status) string {
	if len(rest) == 0 {
		return "it is the last agent that is open to all jobs"
	}
	if attr := l.uniqueSpreadValue(s, c, rest); attr != "" {
		return "it is the last agent with " + attr + ", over which services are spread"
	}
	trials := map[string]*placement.Trial{}
	for _, t := range c.tasks {
		spec := s.Spec(t.Job, t.Deploy)
		if t.Run != "" || spec == nil {
			continue
		}
		if trials[t.Job] == nil {
			jobTrial, err := newTrial(s, rest, spec, t.Deploy, needsOf(s, t))
			if err != nil {
				return err.Error()
			}
			for _, other := range l.services[t.Job] {
				if other.Agent != c.ID {
					jobTrial.Count(other, true)
				}
			}
			trials[t.Job] = jobTrial
		}
		if !trials[t.Job].Place() {
			return fmt.Sprintf("%s/%d could not be placed elsewhere", t.Job, t.Instance)
		}
	}
	return ""
}

// uniqueSpreadValue returns an attribute with its value that no other agent has, and over which a service is spread; ""
// if there is none.
func (l *load) uniqueSpreadValue(s *State, c candidate, rest []placement.Status) string {
	for _, attribute := range l.spreadAttributes(s) {
		value, ok := c.Value(attribute)
		same := func(a placement.Status) bool { v, _ := a.Value(attribute); return v == value }
		if ok && attribute != "host" && !slices.ContainsFunc(rest, same) {
			return attribute + "=" + value
		}
	}
	return ""
}

// spreadAttributes returns the attributes over which running services are spread.
func (l *load) spreadAttributes(s *State) (all []string) {
	for _, tasks := range l.services {
		if spec := s.Spec(tasks[0].Job, tasks[0].Deploy); spec != nil {
			all = append(all, spec.SpreadOver()...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
