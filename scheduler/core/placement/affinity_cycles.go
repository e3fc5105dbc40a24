package placement

import (
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// The search for jobs that wait for each other compares each entry of near with each pending job that has near, which
// takes seconds for hundreds of jobs with many patterns.
const (
	// maxSearchPatterns limits how often one search matches a pattern. Beyond it, only plain names are followed.
	maxSearchPatterns = 20_000
	// The result of a search of more than slowSearch visits is kept for slowSearchTTL, in ms.
	slowSearch, slowSearchTTL = 1000, 10_000
)

// findMutual finds out for each entry of near that needs a seed whether its jobs wait for the class's job.
func (p *Placer) findMutual(cl *Class) {
	if p.now < cl.mutualUntil {
		return
	}
	s := mutualSearch{job: cl.Job, seen: map[*Class]bool{}}
	s.service = strings.TrimSuffix(cl.Job, api.PartKey("", api.BeforeTask))
	for _, l := range p.order {
		isRepeat := len(s.pending) > 0 && s.pending[len(s.pending)-1].family == l.class.family
		if l.n > 0 && len(l.class.near) > 0 && !isRepeat {
			s.pending = append(s.pending, l.class)
		}
	}
	for i := range cl.near {
		r := &cl.near[i]
		r.mutual = r.maySeed && s.waitsFor(cl.near[i:i+1])
		if r.mutual {
			clear(s.seen) // otherwise, they are all dead ends
		}
	}
	visits := len(p.order)/residentsPerVisit + s.names/namesPerVisit + s.patterns*visitsPerPattern
	p.Visits += visits
	if visits > slowSearch {
		cl.mutualUntil = p.now + slowSearchTTL
	}
}

type mutualSearch struct {
	job             string
	service         string // that waits for job as its update.before, or else job itself
	pending         []*Class
	seen            map[*Class]bool
	names, patterns int // comparisons so far
}

// waitsFor reports whether one of the jobs that match the entries is s.job, or waits for it to start.
func (s *mutualSearch) waitsFor(near []relation) bool {
	for _, r := range near {
		key, prefix := affinityKey{jobs: r.jobs}, literalPrefix(r.jobs)
		matchesService := s.service != s.job && key.matches(s.service)
		if key.matches(s.job) || matchesService {
			return true
		}
		isPattern := prefix != r.jobs
		for _, other := range s.pending {
			if isPattern && s.patterns >= maxSearchPatterns {
				break
			}
			s.names++
			if !strings.HasPrefix(other.Job, prefix) || s.seen[other] {
				continue
			}
			if isPattern {
				s.patterns++
			}
			if key.matches(other.Job) {
				s.seen[other] = true
				if s.waitsFor(other.near) {
					return true
				}
			}
		}
	}
	return false
}

// literalPrefix returns the text that all jobs that match a pattern start with.
func literalPrefix(pattern string) string {
	if i := strings.IndexAny(pattern, `*?[\`); i >= 0 {
		return pattern[:i]
	}
	return pattern
}
