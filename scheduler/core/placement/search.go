package placement

import (
	"math"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// manyLanes is the number of lanes from which a pass remembers the needs that no offer covers.
	manyLanes = 100
	// maxTooLarge bounds these needs.
	maxTooLarge = 64
)

// findAndLearn is like find, and adds to the needs that no offer covers, which stays true until the end of the pass.
// That spares a full cluster from checking each of thousands of classes against each offer.
func (p *Placer) findAndLearn(cl *Class, rec *record.Task, tooLarge *[]Amounts) *agent {
	isLongSearch := !cl.blocked || len(p.fresh) >= len(p.offered)/manyLanes
	found := p.find(cl, rec)
	if found == nil && isLongSearch && len(p.lanes) >= manyLanes && len(*tooLarge) < maxTooLarge &&
		!slices.ContainsFunc(p.offered, func(a *agent) bool { return a.free.covers(cl.need) }) {
		*tooLarge = append(*tooLarge, cl.need)
	}
	return found
}

// find returns the best agent for a task of a class, nil if none of the offers fits. It
// returns an agent that the task has an aversion to only if no other one fits. rec may be nil.
func (p *Placer) find(cl *Class, rec *record.Task) *agent {
	s := search{placer: p, class: cl, task: rec, busyRank: math.MaxInt64, nextTier: math.MaxInt}
	if cl.hasPreference() {
		s.layout = p.layoutOf(cl)
		s.tiered = s.layout.shares.underfilled != 0
	}
	s.avoidsGPUs = p.avoidsGPUs(cl)
	if s.avoidsGPUs {
		s.layout, s.tiered = p.layoutOf(cl), true
	}
	seeds := cl.maySeed()
	switch {
	case seeds:
		s.best = s.emptiestAgent()
	case cl.blocked:
		s.tiered = false
		s.scan(p.fresh, 0) // all other agents were rejected before
		if s.best != nil && cl.hasPreference() {
			cl.blocked = false
			return p.find(cl, rec) // something fits again: now search where the class wants it
		}
	case cl.hasPreference():
		s.searchPreferred()
	default:
		n := s.scan(p.offered, p.cursor)
		if len(p.offered) > 0 {
			p.cursor = (p.cursor + n) % len(p.offered)
		}
	}
	if s.best == nil && !s.starting && s.nextTier < math.MaxInt {
		s.layout.allowTier(s.nextTier)
		return p.find(cl, rec)
	}
	foundNone := s.best == nil && s.avoided == nil
	skippedBusyAgent := s.starting || s.avoidsBusy
	cl.startsLater = foundNone && skippedBusyAgent
	if foundNone && cl.hasAffinity() {
		cl.retryOnAffinityChange()
	}
	if s.best == nil {
		return s.avoided
	}
	if len(cl.downloads) > 0 && !seeds {
		s.preferCached()
	}
	return s.best
}

// search compares the agents that a class fits on.
type search struct {
	placer     *Placer
	class      *Class
	task       *record.Task // nil for any first attempt
	best       *agent
	bestRank   int64
	bestScore  int64
	avoided    *agent   // the best one that fits among those with an aversion
	aversion   aversion // to avoided
	avoidsBusy bool     // like starting, for agents with an aversion
	found      int
	layout     *layout // of a service, set when needed
	starting   bool    // an agent would fit if it were less busy starting executors
	busyRank   int64   // lowest rank of such an agent
	minRank    int64   // no agent that fits has a lower rank
	tiered     bool    // some agents are in a fallback tier
	avoidsGPUs bool    // agents with GPUs are in a fallback tier
	nextTier   int     // lowest tier of an agent that fits but was skipped
	lowest     int64   // lowest rank that scan found
}

// sampleSize is how many agents that fit are compared. It keeps the cost of a placement
// independent of the size of the cluster.
const sampleSize = 16

// rankedScanLimit is how many agents a ranked search checks before it accepts the ones that fit.
const rankedScanLimit = 64

// scan compares agents, starting at from, until enough of them fit. It returns how many
// it checked.
func (s *search) scan(agents []*agent, from int) (scanned int) {
	ranked := s.class.spreadsHosts || len(s.class.prefers.all) > 0
	isRetry := s.task.GetRetry() != nil || s.task.GetAvoid() != ""
	next := from % max(len(agents), 1)
	for scanned < len(agents) && s.found < sampleSize && (scanned < rankedScanLimit || s.found == 0 || !ranked) {
		if next == len(agents) { // a division for each agent would be a quarter of the scan
			next = 0
		}
		a := agents[next]
		next, scanned = next+1, scanned+1
		if len(a.offers) == 0 {
			continue
		}
		f := s.class.rejects(a)
		if f != fits && f != byStarts {
			continue
		}
		if s.tiered {
			if n := s.tier(a); n > s.layout.maxTier {
				s.nextTier = min(s.nextTier, n)
				continue
			}
		}
		rank := int64(0)
		if ranked {
			rank = s.rank(a)
		}
		s.lowest = min(s.lowest, rank)
		if a.isSuspect || a.lastResort || isRetry {
			if n := aversionOf(s.task, a); n > 0 {
				s.considerAvoided(a, n, f)
				continue
			}
		}
		if f == byStarts {
			s.starting, s.busyRank = true, min(s.busyRank, rank)
			continue
		}
		if rank <= s.minRank {
			s.found++
		}
		score := s.score(a)
		if s.isWorse(rank, score) {
			continue // already worse without the most expensive part
		}
		if score += s.siblingScore(a); !s.isWorse(rank, score) {
			s.best, s.bestRank, s.bestScore = a, rank, score
		}
	}
	return scanned
}

// tier is positive for fallback agents, which a class uses only when no lower tier has capacity, whatever its spread
// prefers. It is 0 for most agents.
func (s *search) tier(a *agent) int {
	n := s.layout.unmetShares(a) << 1
	if a.hasGPUs && s.avoidsGPUs {
		n++
	}
	return n
}

// rank is lower for agents that a class prefers for its next task. It takes precedence over the score: agents with the
// lowest rank are used as long as one of them has capacity.
func (s *search) rank(a *agent) int64 {
	rank := s.class.penalty(a)
	if s.class.spreadsHosts {
		rank |= int64(s.layout.hosts.rank(a.host)) << penaltyBits
	}
	return rank
}

// isWorse reports whether an agent is no better than the best one so far.
func (s *search) isWorse(rank, score int64) bool {
	return s.best != nil && (rank > s.bestRank || rank == s.bestRank && score >= s.bestScore)
}

// score is lower for a better agent: first with the fewest siblings on the host, then with the fewest
// starting executors, then with the least left over. New preferences belong here. The part for siblings
// is computed separately, and only when it matters.
func (s *search) score(a *agent) int64 {
	need := &s.class.need
	return (a.free.CPUs - need.CPUs) + (a.free.Memory-need.Memory)>>12 + // 4 GiB count as much as a CPU
		int64(a.starts.load())<<32
}

// siblingScore returns the part of the score for siblings on the host.
func (s *search) siblingScore(a *agent) int64 {
	if !s.class.isService {
		return 0
	}
	if s.layout == nil {
		s.layout = s.placer.layoutOf(s.class)
	}
	return int64(s.layout.hosts.rank(a.host)) << 40
}

// searchPreferred searches for the agents that a class prefers for its next task.
func (s *search) searchPreferred() {
	s.layout = s.placer.layoutOf(s.class)
	if len(s.class.near) > 0 {
		s.searchLevel(s.placer.vicinityOf(s.class), 0)
		return
	}
	tied := &s.placer.tied[0]
	*tied = append((*tied)[:0], s.placer.grouping(s.class.levelsKey, s.class.levels).domain)
	s.searchLevel(*tied, 0)
}

// searchLevel searches domains of the same level that are equally good.
func (s *search) searchLevel(domains []*domain, level int) {
	if level == len(s.class.levels) {
		s.scanDomains(domains)
		return
	}
	staying, leaving := s.layout.staying, s.layout.leaving
	last := level == len(s.class.levels)-1 && !s.class.spreadsHosts
	for tried := -1; ; {
		fewest, tied := math.MaxInt, s.placer.tied[level+1][:0]
		for _, parent := range domains {
			for i := range parent.children {
				if i += parent.nextChild; i >= len(parent.children) {
					i -= len(parent.children)
				}
				number := parent.childNumbers[i]
				n := int(staying[number])
				if last { // otherwise a deeper level considers the leaving tasks
					n = rank(n, int(leaving[number]))
				}
				switch {
				case n <= tried || n > fewest:
				case n < fewest:
					fewest, tied = n, append(tied[:0], parent.children[i])
				default:
					tied = append(tied, parent.children[i])
				}
			}
		}
		s.placer.tied[level+1] = tied
		if len(tied) == 0 {
			return
		}
		s.searchLevel(tied, level+1)
		if s.best != nil || s.starting { // better wait there than go elsewhere
			return
		}
		tried = fewest
	}
}

// scanDomains compares the agents of some domains.
func (s *search) scanDomains(domains []*domain) {
	known := s.layout.lowest
	s.minRank = math.MaxInt64
	for _, d := range domains {
		s.minRank = min(s.minRank, known[d])
	}
	s.minRank = max(s.minRank, s.placer.minPenalty(s.class))
	for _, d := range domains {
		if known[d] == math.MaxInt64 {
			continue // no capacity
		}
		s.lowest = math.MaxInt64
		n := s.scan(d.agents, d.cursor)
		if n == len(d.agents) {
			known[d] = s.lowest
		} else {
			d.cursor = (d.cursor + n) % len(d.agents)
		}
		if s.found >= sampleSize {
			d.rotate()
			break
		}
	}
	if s.busyRank < s.bestRank && s.class.isService { // runs end too soon for waiting to pay off
		s.best = nil // better wait there
	}
}
