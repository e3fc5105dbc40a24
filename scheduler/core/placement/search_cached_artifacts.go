package placement

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// A task starts sooner on an agent that has its images and artifacts. Agents do not report their caches, so placement
// remembers where tasks have run. That is only a hint, which decides among agents that are otherwise equal, and
// after a failed download.

const (
	// maxDownloads is how many of a class's images and artifacts count.
	maxDownloads = 8
	// maxCachedOn is how many agents are remembered for each download. It bounds the cost of a placement.
	maxCachedOn = 64
	// maxCached is how many downloads are remembered.
	maxCached = 100_000
)

// downloadsOf identifies the images and artifacts of a spec by their digests. All jobs share an agent's images, but
// only those of one team and user its artifacts.
func downloadsOf(spec *api.Spec) (keys []string) {
	images := []string{spec.Image}
	for _, guest := range spec.Guests() {
		images = append(images, *guest.Image)
	}
	for _, image := range images {
		keys = append(keys, image[strings.LastIndex(image, "@")+1:])
	}
	for _, a := range spec.Artifacts {
		if a.SHA256 != "" {
			keys = append(keys, artifactKey(spec, a.SHA256))
		}
	}
	var distinct []string
	for _, key := range keys {
		if key != "" && len(distinct) < maxDownloads && !slices.Contains(distinct, key) {
			distinct = append(distinct, key)
		}
	}
	return distinct
}

func artifactKey(spec *api.Spec, sha256 string) string {
	return api.JobKey(spec.Job).Team() + " " + spec.User + " " + sha256
}

// RememberCached notes that the agent of a launched task has its images and artifacts.
func (p *Placer) RememberCached(t Task) {
	for _, key := range t.Class().downloads {
		agents, a := p.cachedOn[key], p.agents[t.Record().Agent]
		switch {
		case a == nil, slices.Contains(agents, a):
		case len(agents) == maxCachedOn:
			copy(agents, agents[1:])
			agents[maxCachedOn-1] = a
		default:
			if len(p.cachedOn) >= maxCached {
				clear(p.cachedOn) // to limit the size; the next tasks fill it again
			}
			p.cachedOn[key] = append(agents, a)
		}
	}
}

// ForgetCached undoes RememberCached for a task whose agent could not provide its downloads.
func (p *Placer) ForgetCached(t Task) {
	for _, key := range t.Class().downloads {
		if i := slices.Index(p.cachedOn[key], p.agents[t.Record().Agent]); i >= 0 {
			p.cachedOn[key] = slices.Delete(p.cachedOn[key], i, i+1)
		}
	}
}

// agentsWithDownloads returns the agents that have some of a class's downloads, and how many each has.
// ranOn has all, which a new leader would not know.
func (p *Placer) agentsWithDownloads(cl *Class, ranOn string) (agents []*agent, downloads map[*agent]int) {
	downloads = map[*agent]int{}
	for _, key := range cl.downloads {
		has := p.cachedOn[key]
		if a := p.agents[ranOn]; a != nil && !slices.Contains(has, a) {
			has = append(slices.Clip(has), a)
		}
		for _, a := range has {
			if downloads[a] == 0 && p.agents[a.id] == a {
				agents = append(agents, a)
			}
			downloads[a]++
		}
	}
	return agents, downloads
}

// preferCached replaces the best agent with one that is no worse in any other respect, and has more of the class's
// downloads. That agent need not be among those that the search has compared.
func (s *search) preferCached() {
	downloads, cachedOn := s.class.downloads, s.placer.cachedOn
	for _, key := range downloads {
		for _, a := range cachedOn[key] {
			a.cached++
		}
	}
	found, most := s.best, s.best.cached
	for _, key := range downloads {
		for _, a := range cachedOn[key] {
			if a.cached > most && s.isAsGood(a, found) {
				s.best, most = a, a.cached
			}
			a.cached = 0
		}
	}
}

// isAsGood reports whether a task fits on an agent that is no worse than the one that the search has found.
func (s *search) isAsGood(a, found *agent) bool {
	if len(a.offers) == 0 || a.isFailing() || aversionOf(s.task, a) > 0 {
		return false
	}
	score := s.score(a)
	if score > s.bestScore || score+s.siblingScore(a) > s.bestScore || s.rank(a) > s.bestRank ||
		s.tiered && s.tier(a) > s.tier(found) || s.class.rejects(a) != fits {
		return false
	}
	if len(s.class.levels) == 0 {
		return true
	}
	here, there := s.placer.agentLocation(a, s.class), s.placer.agentLocation(found, s.class)
	for level := range s.class.levels {
		x, y := here.domains[level], there.domains[level]
		if s.layout.staying[x] != s.layout.staying[y] || s.layout.leaving[x] != s.layout.leaving[y] {
			return false
		}
	}
	return true
}

// HasRunImage reports whether this leader has seen a task run on an agent in the image with a digest.
func (p *Placer) HasRunImage(agentID, digest string) bool {
	return slices.Contains(p.cachedOn[digest], p.agents[agentID])
}

// HasRunArtifact is HasRunImage for an artifact of a spec.
func (p *Placer) HasRunArtifact(agentID string, spec *api.Spec, sha256 string) bool {
	return slices.Contains(p.cachedOn[artifactKey(spec, sha256)], p.agents[agentID])
}
