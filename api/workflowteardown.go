package api

import (
	"maps"
	"math/big"
	"slices"

	"github.com/perigee-sched/perigee/api/strict"
)

// maxTeardowns limits the teardowns of a workflow, each of which may wait for all other tasks.
const maxTeardowns = 100

// IsTeardown reports whether the task undoes other tasks. t may be nil.
func (t *WorkflowTask) IsTeardown() bool { return t != nil && len(t.Undoes) > 0 }

// TakesValuesOf reports whether a parameter or the items of the task come from another task.
func (t *WorkflowTask) TakesValuesOf(task string) bool {
	return slices.ContainsFunc(t.sources(), func(from string) bool {
		source, _ := SplitSource(from)
		return source == task
	})
}

// Teardowns returns the names of a workflow's teardowns, sorted.
func (s *Spec) Teardowns() (names []string) {
	for name, t := range s.Tasks {
		if t.IsTeardown() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// TaskUpstreams returns the direct upstream tasks of each task of a workflow, sorted. Besides AllNeeds, a teardown has
// the users of its setups, and the teardowns of inner setups.
func (s *Spec) TaskUpstreams() map[string][]string {
	upstreams := make(map[string][]string, len(s.Tasks))
	for name, t := range s.Tasks {
		upstreams[name] = t.AllNeeds()
	}
	teardowns := s.Teardowns()
	if len(teardowns) == 0 || len(teardowns) > maxTeardowns || len(s.Tasks) > maxWorkflowTasks {
		return upstreams
	}
	s.addInnerTeardowns(upstreams, teardowns)
	s.addUsers(upstreams, teardowns)
	for _, name := range teardowns {
		slices.Sort(upstreams[name])
		upstreams[name] = slices.Compact(upstreams[name])
	}
	return upstreams
}

// addInnerTeardowns orders teardowns in the reverse order of their setups, unless their needs say otherwise.
func (s *Spec) addInnerTeardowns(upstreams map[string][]string, teardowns []string) {
	r := newReachability(upstreams)
	setups := make([]*big.Int, len(teardowns))
	beforeSetups := make([]*big.Int, len(teardowns))
	for i, name := range teardowns {
		setups[i] = r.set(s.Tasks[name].Undoes)
		beforeSetups[i] = r.upstreamOf(s.Tasks[name].Undoes)
	}
	for i, outer := range teardowns {
		for k, inner := range teardowns {
			isNested := intersect(setups[i], beforeSetups[k]) && !intersect(setups[k], beforeSetups[i])
			if isNested && !r.isDownstream(inner, outer) {
				upstreams[outer] = append(upstreams[outer], inner)
			}
		}
	}
}

// addUsers makes each teardown wait for the tasks downstream of its setups, except those downstream of itself.
func (s *Spec) addUsers(upstreams map[string][]string, teardowns []string) {
	r := newReachability(upstreams)
	for _, teardown := range teardowns {
		setups := r.set(s.Tasks[teardown].Undoes)
		for name, upstream := range r.upstream {
			if !s.Tasks[name].IsTeardown() && intersect(upstream, setups) && !r.isDownstream(name, teardown) {
				upstreams[teardown] = append(upstreams[teardown], name)
			}
		}
	}
}

// reachability has the tasks upstream of each task, at any distance, as bit sets. It omits tasks in cycles.
type reachability struct {
	bit      map[string]int
	upstream map[string]*big.Int
}

func newReachability(upstreams map[string][]string) reachability {
	r := reachability{bit: map[string]int{}, upstream: map[string]*big.Int{}}
	for i, name := range topologicalOrder(upstreams) {
		direct := r.set(upstreams[name])
		r.bit[name] = i
		r.upstream[name] = direct.Or(direct, r.upstreamOf(upstreams[name]))
	}
	return r
}

func (r reachability) set(names []string) *big.Int {
	set := new(big.Int)
	for _, name := range names {
		if bit, ok := r.bit[name]; ok {
			set.SetBit(set, bit, 1)
		}
	}
	return set
}

func (r reachability) upstreamOf(names []string) *big.Int {
	set := new(big.Int)
	for _, name := range names {
		if upstream := r.upstream[name]; upstream != nil {
			set.Or(set, upstream)
		}
	}
	return set
}

func (r reachability) isDownstream(task, of string) bool {
	bit, ok := r.bit[of]
	return ok && r.upstream[task] != nil && r.upstream[task].Bit(bit) == 1
}

func intersect(a, b *big.Int) bool { return new(big.Int).And(a, b).Sign() != 0 }

// checkTeardown checks the undoes of a task, and that it takes no values from a teardown.
func (p *problems) checkTeardown(s *Spec, at string, t *WorkflowTask) {
	for i, setup := range t.Undoes[:p.checkCount(at+".undoes", len(t.Undoes), maxWorkflowTasks)] {
		location := strict.Index(at+".undoes", i)
		p.checkTaskRef(s, location, setup)
		if s.Tasks[setup].IsTeardown() {
			p.add(location, setup, "%s is a teardown itself: for a second step, undo the same tasks, and name %[1]s "+
				"in needs", strict.Shorten(setup))
		}
	}
	p.forbid(t.IsTeardown() && t.When != "", at+".when", "a teardown runs however its upstream tasks end")
	teardowns := map[string]bool{}
	for _, from := range t.sources() {
		if source, _ := SplitSource(from); s.Tasks[source].IsTeardown() {
			teardowns[source] = true
		}
	}
	for _, source := range slices.Sorted(maps.Keys(teardowns)) {
		p.add(at, source, "takes a value from the teardown %s, which a rerun may skip: write it in another task",
			strict.Shorten(source))
	}
}
