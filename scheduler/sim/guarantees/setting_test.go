package guarantees

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// service is a kind of service.
type service struct {
	name         string
	minAvailable int // availability.min, unless 0
	stopsFirst   bool
	hasVolumes   bool
	isPerAgent   bool
	isAutoscaled bool
	isBalanced   bool
}

var services = []*service{
	{name: "ordinary"},
	{name: "stop-first", stopsFirst: true, minAvailable: 1},
	{name: "volumes", stopsFirst: true, hasVolumes: true},
	{name: "per-agent", stopsFirst: true, isPerAgent: true},
	{name: "autoscaled", isAutoscaled: true},
	{name: "balanced", isBalanced: true, minAvailable: 2},
}

func (s *service) isPinned() bool { return s.hasVolumes || s.isPerAgent }

// setting is the situation that a sequence disturbs.
type setting struct {
	phase   *phase
	service *service
	isRoomy bool
	*options
}

// options has the effects of a setting's variations, as far as the cluster and the checks need them.
type options struct {
	variations []*variation

	batchSize        int
	surge            int  // 0 if the spec has none
	unavailableLimit *int // update.max_unavailable
	availability     int  // availability.min, unless 0
	retries          int
	tolerated        int                // update.failures
	exclusive        func(version) bool // the versions with stop_first, if only some have it

	deadline     time.Duration
	readyAfter   time.Duration
	restartDelay time.Duration
	drainTime    time.Duration
	replaceAfter time.Duration
	pingTimeout  time.Duration // until Mesos marks a disconnected agent as unreachable
	stopsSlowly  bool
	sidecar      sidecar
	isAnnounced  bool
	usesVault    bool
	usesImages   bool // each version has its own

	draft   draft        // of the first deploy
	degrade func(*world) // runs before the phase; may be nil
}

func newSetting(p *phase, kind *service, isRoomy bool, variations ...*variation) setting {
	s := setting{p, kind, isRoomy, &options{variations: variations, batchSize: 1, retries: 1,
		availability: kind.minAvailable, restartDelay: time.Second, replaceAfter: quickReplacement,
		deadline: usualDeadline, pingTimeout: quickPingTimeout}}
	if s.hasLargeAgents() {
		s.surge = 1
	}
	if p.set != nil {
		p.set(s)
	}
	for _, v := range variations {
		if v.set != nil {
			v.set(s)
		}
	}
	return s
}

func (s setting) with(more ...*variation) setting {
	return newSetting(s.phase, s.service, s.isRoomy, slices.Concat(s.variations, more)...)
}

func (s setting) hasVariation(v *variation) bool { return slices.Contains(s.variations, v) }

// isValid reports whether a spec can express the setting.
func (s setting) isValid() bool {
	conflicts := func(v *variation) bool { return v.needs != nil && !v.needs(s) }
	hasTwoSets := s.phase.isBlueGreen
	return !(hasTwoSets && s.service.stopsFirst) && !slices.ContainsFunc(s.variations, conflicts)
}

// plainSettings returns all settings without variations.
func plainSettings() (all []setting) {
	for _, p := range phases {
		for _, kind := range services {
			if s := newSetting(p, kind, true); s.isValid() {
				all = append(all, s, newSetting(p, kind, false))
			}
		}
	}
	return all
}

var settings = sync.OnceValue(func() []setting { return append(plainSettings(), variedSettings()...) })

func (s setting) clusterName() string {
	if s.isRoomy {
		return "roomy"
	}
	return "full"
}

func (s setting) String() string {
	name := s.phase.name + "/" + s.service.name
	for _, v := range s.variations {
		name += ":" + v.name
	}
	return name + "/" + s.clusterName() + "/"
}

// hasLargeAgents reports whether the room is on the instances' own agents. The service then uses it, with update.surge.
func (s setting) hasLargeAgents() bool { return s.isRoomy && s.service.isPerAgent }

// stopsFirst reports whether some version has stop_first.
func (s setting) stopsFirst() bool {
	return s.exclusive != nil || s.service.stopsFirst && !s.hasLargeAgents()
}

// forbidsOverlap reports whether a version has stop_first.
func (s setting) forbidsOverlap(v version) bool {
	if s.exclusive != nil {
		return s.exclusive(v)
	}
	return s.stopsFirst()
}

// maxUnavailable returns how many instances a restart or drain may take down, and a deploy at least.
func (s setting) maxUnavailable() int {
	if s.unavailableLimit != nil {
		return *s.unavailableLimit
	}
	return 1
}

// maxUnavailableInBatch returns how many instances a deploy may take down at most.
func (s setting) maxUnavailableInBatch() int {
	if s.unavailableLimit == nil && s.stopsFirst() && !s.service.hasVolumes {
		return s.batchSize
	}
	return s.maxUnavailable()
}

func (s setting) maxSurge() int { return cmp.Or(s.surge, s.batchSize) }

func (s setting) neverReplaces() bool { return s.replaceAfter == never || s.service.hasVolumes }
