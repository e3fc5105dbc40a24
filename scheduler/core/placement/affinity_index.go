package placement

import (
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// An affinityIndex counts certain tasks by their agents' value of an attribute, for jobs that must be near these tasks
// or apart from them. It counts either the tasks of all jobs that match a pattern, or the tasks of one job that repels
// others (apart works in both directions). Indexes exist only for the patterns that jobs use.
type affinityIndex struct {
	affinityKey
	values map[string]int        // tasks by value
	hosts  map[string]*hostCount // tasks by host
	// changed is the value of Placer.changes when a value was last added or removed.
	changed int
	used    int64 // when a job last used it, Unix ms
	dropped bool
	// places caches the domains of values in the grouping placesIn, as of the change placesAt.
	places   []*domain
	placesIn *grouping
	placesAt int
	// waiting has the classes that fit nowhere, but may fit once a value is added or removed.
	waiting []*Class
}

// affinityKey identifies the tasks that an affinityIndex counts.
type affinityKey struct {
	jobs      string // jobs that match this pattern
	except    string // but not of this job
	attribute string
	// repeller, if set, is the job whose tasks are counted instead. They repel the tasks of jobs.
	repeller string
}

// hostCount counts the tasks of an index on one host.
type hostCount struct {
	n     int
	value string
	known bool // whether the agent has the attribute
}

// matches reports whether a job matches the key's pattern and is not excepted.
func (k *affinityKey) matches(job string) bool {
	if job == k.jobs || job == k.except {
		return job != k.except
	}
	if prefix := literalPrefix(k.jobs); prefix == k.jobs || !strings.HasPrefix(job, prefix) {
		return false
	}
	ok, _ := path.Match(k.jobs, job)
	return ok
}

// matchCost returns the cost of matches, in visits.
func (k *affinityKey) matchCost() int {
	if literalPrefix(k.jobs) == k.jobs {
		return 0
	}
	return visitsPerPattern
}

// has reports whether indexed tasks run on agents with the same attribute value as a.
func (c *affinityIndex) has(a *agent) bool {
	value, ok := a.value(c.attribute)
	return ok && c.values[value] > 0
}

func (c *affinityIndex) empty() bool { return len(c.values) == 0 }

// countOnHost adds n tasks on a host.
func (p *Placer) countOnHost(c *affinityIndex, host, value string, known bool, n int) {
	g := c.hosts[host]
	if g == nil {
		g = &hostCount{value: value, known: known}
		c.hosts[host] = g
	}
	if known && !g.known { // the others are on an agent that the machine had earlier
		g.value, g.known = value, true
		p.countValue(c, value, g.n)
	}
	g.n += n
	if g.n == 0 {
		delete(c.hosts, host)
	}
	if g.known {
		p.countValue(c, g.value, n)
	}
}

// countValue adds n tasks to a value, and unblocks the waiting classes if the value appears or disappears.
func (p *Placer) countValue(c *affinityIndex, value string, n int) {
	before := c.values[value]
	c.values[value] += n
	if before > 0 && before+n > 0 {
		return
	}
	if before+n == 0 {
		delete(c.values, value)
	}
	p.changes++
	c.changed = p.changes
	for _, cl := range c.waiting {
		if cl.blocked {
			cl.blocked, p.WantsOffers, p.retryAt = false, true, p.now+1 // this pass may have skipped it already
		}
	}
	c.waiting = nil
}

// reindexAgent updates the indexes when the attributes of an agent with tasks become known or change.
func (p *Placer) reindexAgent(a *agent) {
	for _, c := range p.affinities {
		if g := c.hosts[a.host]; g != nil {
			value, known := a.value(c.attribute)
			if value == g.value && known == g.known {
				continue
			}
			if g.known {
				p.countValue(c, g.value, -g.n)
			}
			g.value, g.known = value, known
			if known {
				p.countValue(c, value, g.n)
			}
		}
	}
}

const (
	// affinityIdleTTL is how long an index must be unused before it may be dropped, in ms.
	affinityIdleTTL      = 60_000
	minAffinitiesToPrune = 100
)

// affinityFor returns the index with a key, creating it if necessary.
func (p *Placer) affinityFor(key affinityKey) *affinityIndex {
	if c := p.affinities[key]; c != nil {
		return c
	}
	p.pruneAffinities()
	c := &affinityIndex{affinityKey: key, used: p.now, values: map[string]int{}, hosts: map[string]*hostCount{}}
	if p.affinities == nil {
		p.affinities = map[affinityKey]*affinityIndex{}
	}
	p.affinities[key] = c
	p.affinityList = append(p.affinityList, c)
	if key.repeller == "" {
		p.populate(c)
	}
	return c
}

// populate counts the tasks that are already running.
func (p *Placer) populate(c *affinityIndex) {
	p.Visits += len(p.siblingsByJob) * c.matchCost()
	for job, s := range p.siblingsByJob {
		if !c.matches(job) {
			continue
		}
		for host, n := range s.hosts {
			value, known := p.valueOnHost(host, c.attribute)
			p.countOnHost(c, host, value, known, n)
		}
	}
}

// valueOnHost returns an attribute of a machine. Until Mesos reports its agent, its residents may have recorded it.
func (p *Placer) valueOnHost(host, attribute string) (value string, known bool) {
	a := p.agentAt(host)
	switch reserved := p.reservations[host]; {
	case constraint.IsHost(attribute):
		return host, true
	case a != nil && a.attributes != nil:
		return a.value(attribute)
	case len(reserved) > 0:
		return p.valueOf(reserved[0].At, attribute)
	}
	for i := 0; a != nil && i < len(a.residents) && !known; i++ {
		value, known = a.residents[i].task.Record().PlacedOn[attribute]
	}
	return value, known
}

// pruneAffinities drops the unused indexes if there are many.
func (p *Placer) pruneAffinities() {
	if len(p.affinities) < max(minAffinitiesToPrune, 2*p.keptAffinities) {
		return
	}
	p.affinityList = slices.DeleteFunc(p.affinityList, func(c *affinityIndex) bool {
		unused := c.used < p.now-affinityIdleTTL &&
			!slices.ContainsFunc(c.waiting, func(cl *Class) bool { return cl.blocked })
		c.dropped = c.repeller == "" && unused || c.repeller != "" && len(c.hosts) == 0
		if c.dropped {
			delete(p.affinities, c.affinityKey)
		}
		return c.dropped
	})
	p.keptAffinities = len(p.affinities)
	p.affinityEpoch++
}

// linkAffinities finds the indexes that count a job's tasks, and the ones that repel them.
func (p *Placer) linkAffinities(s *Siblings) {
	if s.affinityEpoch != p.affinityEpoch {
		s.affinityEpoch, s.checked, s.affinities, s.repelledBy = p.affinityEpoch, 0, nil, nil
	}
	var last *affinityIndex // many indexes have the same pattern
	matches := false
	for ; s.checked < len(p.affinityList); s.checked++ {
		c := p.affinityList[s.checked]
		if last == nil || last.jobs != c.jobs || last.except != c.except {
			last, matches = c, c.matches(s.job)
			p.Visits += c.matchCost()
		}
		switch {
		case !matches:
		case c.repeller == "":
			s.affinities = append(s.affinities, c)
		default:
			s.repelledBy = append(s.repelledBy, c)
		}
	}
}

// countForRules adds n to the counts of a launched task or a reservation, for limits and affinity.
func (p *Placer) countForRules(t *record.Task, cl *Class, n int) {
	s := cl.siblings
	s.count(t, n)
	s.placed += n
	if s.placed == 0 && p.siblingsByJob[s.job] == s {
		delete(p.siblingsByJob, s.job)
	} else if s.placed == n {
		p.siblingsByJob[s.job] = s
	}
	if len(p.affinityList) == 0 && len(cl.apart) == 0 {
		return
	}
	p.countInAffinities(t, s, n)
	for i := range cl.apart {
		r := &cl.apart[i]
		if r.claims == nil || r.claims.dropped {
			r.claims = p.affinityFor(r.claimKey(cl.Job))
		}
		value, known := p.valueOf(t, r.attribute)
		p.countOnHost(r.claims, t.Host, value, known, n)
	}
}

// countInAffinities adds n to the indexes that count the tasks of a job.
func (p *Placer) countInAffinities(t *record.Task, s *Siblings, n int) {
	p.linkAffinities(s)
	for _, c := range s.affinities {
		value, known := p.valueOf(t, c.attribute)
		p.countOnHost(c, t.Host, value, known, n)
	}
}
