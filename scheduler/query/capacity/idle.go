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
// runs end soonest, then agents whose services must move. It leaves out agents that the cluster needs, and reports why
// there are no more. horizon is in ms.
func Idle(s *State, horizon int64, limit int) *api.IdleAgents {
	l := measure(s, horizon)
	l.index()
	out := &api.IdleAgents{Items: []api.IdleAgent{}}
	remaining := slices.DeleteFunc(slices.Clone(s.Observed.Agents), func(a placement.Status) bool {
		return a.UnschedulableReason() != ""
	})
	if l.isShortOfCapacity(s, remaining) {
		out.Why = "tasks are waiting for capacity: see `perigee queue`"
		return out
	}
	candidates := make([]candidate, 0, len(remaining))
	var total placement.Amounts
	for _, a := range remaining {
		candidates, total = append(candidates, l.candidate(s, a)), total.Plus(l.usable(&a))
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.services, b.services), cmp.Compare(a.endsIn, b.endsIn), cmp.Compare(a.Host, b.Host))
	})
	for _, c := range candidates {
		if l.volumeHosts[c.Host] || c.Storage != nil && len(c.Storage.Reserved) > 0 {
			out.Why = cmp.Or(out.Why, c.Host+": it has persistent volumes")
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

// isShortOfCapacity reports whether tasks are pending that these agents could run if they were empty. Tasks that no
// machine would help, for example because of a quota, may wait for days, and must not prevent every removal.
func (l *load) isShortOfCapacity(s *State, agents []placement.Status) bool {
	empty := make([]placement.Status, len(agents))
	for i, a := range agents {
		empty[i] = placement.Status{ID: a.ID, Host: a.Host, Active: true, Attributes: a.Attributes, Total: l.usable(&a)}
	}
	lanes := slices.DeleteFunc(slices.Clone(l.lanes), func(w *lane) bool { return w.blocker() != "" })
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
		return "it is the last agent"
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
