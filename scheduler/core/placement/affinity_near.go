package placement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A job may require its tasks to be near those of other jobs (affinity: on agents with the same value of an attribute),
// or apart from them (anti-affinity). All launched tasks of the other jobs count, as for limits.
//
// Jobs that wait for each other would never start: one that is near itself, or two that are near each other. So the
// first task of a job, the seed, may start anywhere if the jobs that it waits for have no tasks, and wait for this job
// in turn. It goes to the agent with the most free capacity, so that the others can follow.

// relation is an entry of near or apart.
type relation struct {
	jobs, attribute string
	index           *affinityIndex // where the other jobs run, as of the last resolveAffinity
	claims          *affinityIndex // apart: where tasks of this job repel the others
	mutual          bool           // near: the jobs wait for this one, as of the last findMutual
	maySeed         bool           // near: the index is empty, and the next task may start anywhere
}

func relations(spec map[string]string) (all []relation) {
	for _, jobs := range slices.Sorted(maps.Keys(spec)) {
		attribute := spec[jobs]
		if constraint.IsHost(attribute) {
			attribute = constraint.Host
		}
		all = append(all, relation{jobs: jobs, attribute: attribute})
	}
	return all
}

// key returns the key of the index that an entry refers to. For apart, it excludes the job's own tasks.
func (r *relation) key(job string, apart bool) affinityKey {
	k := affinityKey{jobs: r.jobs, attribute: r.attribute}
	if apart && k.matches(job) {
		k.except = job
	}
	return k
}

// claimKey returns the key of the index with the tasks of a job that repel others.
func (r *relation) claimKey(job string) affinityKey {
	k := r.key(job, true)
	k.repeller = job
	return k
}

// hasAffinity reports whether the placement of a class depends on where other jobs run.
func (cl *Class) hasAffinity() bool {
	return len(cl.near) > 0 || len(cl.apart) > 0 || cl.repelled
}

// resolveAffinity looks up the indexes for a class's near and apart. Call it before applying the rules of the class.
func (p *Placer) resolveAffinity(cl *Class) {
	p.linkAffinities(cl.siblings)
	cl.repelled = len(cl.siblings.repelledBy) > 0
	for i := range cl.apart {
		r := &cl.apart[i]
		if r.index == nil || r.index.dropped {
			r.index = p.affinityFor(r.key(cl.Job, true))
		}
		r.index.used = p.now
	}
	for i := range cl.near {
		r := &cl.near[i]
		if r.index == nil || r.index.dropped {
			r.index = p.affinityFor(r.key(cl.Job, false))
		}
		r.index.used = p.now
		r.maySeed = r.index.empty() && cl.siblings.placed == 0 || p.onlyOnHeldHosts(r.index)
	}
	if cl.maySeed() {
		p.findMutual(cl)
	}
	for i := range cl.near {
		cl.near[i].maySeed = cl.near[i].maySeed && cl.near[i].mutual
	}
}

// onlyOnHeldHosts reports whether the indexed tasks run only on held machines. To leave them, a new seed is needed
// elsewhere.
func (p *Placer) onlyOnHeldHosts(c *affinityIndex) bool {
	if len(p.held) == 0 || c.empty() {
		return false
	}
	for _, d := range p.placesOf(c) {
		if slices.ContainsFunc(d.agents, func(a *agent) bool { return a.held == "" }) {
			return false
		}
	}
	for host := range c.hosts {
		if p.agentAt(host) == nil && p.held[host] == "" { // a reservation whose agent is away
			return false
		}
	}
	return true
}

// maySeed reports whether the next task of a class may be a seed.
func (cl *Class) maySeed() bool {
	return slices.ContainsFunc(cl.near, func(r relation) bool { return r.maySeed })
}

func (cl *Class) violatesNear(a *agent) bool {
	for i := range cl.near {
		if r := &cl.near[i]; !r.maySeed && !r.index.has(a) || r.maySeed && !a.has(r.attribute) {
			return true
		}
	}
	return false
}

// losesNear reports whether an agent meets an entry of near only through tasks that are stopping, including old.
func (cl *Class) losesNear(a *agent, old *record.Task) bool {
	return slices.ContainsFunc(cl.near, func(r relation) bool {
		seedsAfterwards := r.jobs == cl.Job && len(r.index.values) == 1 // they are the last ones of its own job
		return !r.maySeed && !seedsAfterwards && r.index.isLeaving(a, old)
	})
}

// isLeaving reports whether the indexed tasks in an agent's domain are all stopping.
func (c *affinityIndex) isLeaving(a *agent, old *record.Task) (found bool) {
	p := a.placer
	value, _ := a.value(c.attribute)
	hosts := slices.Values([]string{a.host})
	if !constraint.IsHost(c.attribute) {
		hosts = maps.Keys(c.hosts)
		p.Visits += len(c.hosts) / residentsPerVisit
	}
	for host := range hosts {
		for _, other := range p.agentsOn(host) {
			if v, _ := other.value(c.attribute); v != value {
				continue
			}
			for _, r := range other.residents {
				switch {
				case !c.matches(r.class.Job):
				case r.class.isReserved() || r.task.Record().StopAt == 0 && r.task.Record() != old:
					return false
				default:
					found = true
				}
			}
		}
	}
	return found
}

func (cl *Class) nearTexts() string {
	texts := make([]string, len(cl.near))
	for i, r := range cl.near {
		texts[i] = fmt.Sprintf("must be on the same %s as a task of %s", r.attribute, r.jobs)
		if r.index != nil && r.index.empty() {
			texts[i] += ", and none runs"
		}
	}
	return strings.Join(texts, "; ")
}

// retryOnAffinityChange retries a class that fits nowhere once the other jobs' tasks start or end somewhere.
func (cl *Class) retryOnAffinityChange() {
	for _, list := range [][]relation{cl.near, cl.apart} {
		for i := range list {
			list[i].index.addWaiter(cl)
		}
	}
	for _, c := range cl.siblings.repelledBy {
		c.addWaiter(cl)
	}
}

func (c *affinityIndex) addWaiter(cl *Class) {
	if !slices.Contains(c.waiting, cl) {
		c.waiting = append(c.waiting, cl)
	}
}

// placesOf returns the domains where the indexed tasks run.
func (p *Placer) placesOf(c *affinityIndex) []*domain {
	all := p.group(nil)
	if c.places != nil && c.placesIn == all && c.placesAt == c.changed {
		return c.places
	}
	c.places, c.placesIn, c.placesAt = c.places[:0], all, c.changed
	for _, value := range slices.Sorted(maps.Keys(c.values)) {
		if constraint.IsHost(c.attribute) { // avoid a domain for every host
			if a := p.agentAt(value); a != nil {
				c.places = append(c.places, &domain{value: value, agents: []*agent{a}})
			}
			continue
		}
		all := p.group([]string{c.attribute})
		if i, ok := slices.BinarySearchFunc(all.children, value,
			func(d *domain, value string) int { return cmp.Compare(d.value, value) }); ok {
			c.places = append(c.places, all.children[i])
		}
	}
	return c.places
}

// vicinity has the agents near the tasks of an index, grouped by the attributes of a spread.
type vicinity struct {
	domains  []*domain
	grouping *grouping
	index    *affinityIndex
	changed  int
}

// vicinityOf returns domains with all agents that are near enough for a class. There are often so few
// that a search among all agents would rarely find them.
func (p *Placer) vicinityOf(cl *Class) []*domain {
	c := slices.MinFunc(cl.near, func(a, b relation) int {
		return cmp.Compare(len(a.index.values), len(b.index.values))
	}).index
	places := p.placesOf(c)
	if len(cl.levels) == 0 {
		return places
	}
	all := p.grouping(cl.levelsKey, cl.levels)
	if v := cl.vicinity; v != nil && v.grouping == all && v.index == c && v.changed == c.changed {
		return v.domains
	}
	near := &domain{}
	for _, d := range places {
		near.agents = append(near.agents, d.agents...)
	}
	near.divide(cl.levels, all.numbers)
	cl.vicinity = &vicinity{[]*domain{near}, all, c, c.changed}
	return cl.vicinity.domains
}

// emptiestAgent returns the agent with the most free capacity, for a seed.
func (s *search) emptiestAgent() *agent {
	var best *agent
	var bestTier int
	for _, a := range s.placer.offered {
		f := s.class.rejects(a)
		if f != fits && f != byStarts {
			continue
		}
		if n := aversionOf(s.task, a); n > 0 {
			s.considerAvoided(a, n, f)
			continue
		}
		n := 0
		if s.tiered {
			n = s.tier(a)
		}
		if f == byStarts {
			s.starting = true
			continue
		}
		if best == nil ||
			cmp.Or(n-bestTier, cmp.Compare(best.free.CPUs, a.free.CPUs), cmp.Compare(best.free.Memory, a.free.Memory),
				cmp.Compare(a.id, best.id)) < 0 {
			best, bestTier = a, n
		}
	}
	return best
}
