package directory

import (
	"sync"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/internal/buildname"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Specs caches parsed specs by digest. They never change, and a list needs one for every job.
type Specs struct {
	mu     sync.RWMutex
	parsed map[specKey]*ParsedSpec
}

// ParsedSpec is a spec with its defaults and, if it has one, its parsed schedule.
type ParsedSpec struct {
	Spec     api.Spec
	Schedule *cron.Schedule

	buildOnce sync.Once
	build     buildname.Build
}

// Build returns the build that the spec runs.
func (p *ParsedSpec) Build() buildname.Build {
	p.buildOnce.Do(func() { p.build = buildname.Of(p.Spec) })
	return p.build
}

// maxSpecs bounds the cache. Beyond it, the whole cache is cleared.
const maxSpecs = 20_000

type specKey struct {
	digest   string
	defaults api.DefaultsEdition
}

// NewSpecs returns an empty cache.
func NewSpecs() *Specs { return &Specs{parsed: map[specKey]*ParsedSpec{}} }

// Get returns the spec of a deploy, or nil if there is none or it has the format of a newer version.
func (s *Specs) Get(d *record.Deploy) *ParsedSpec {
	if d == nil {
		return nil
	}
	key := specKey{d.Digest, d.Edition()}
	s.mu.RLock()
	p, known := s.parsed[key]
	s.mu.RUnlock()
	if known {
		return p
	}
	if spec, err := api.ParseSpec(d.Spec); err == nil {
		p = &ParsedSpec{Spec: spec.WithDefaultsOf(key.defaults)}
		if sch := p.Spec.Schedule; sch != nil {
			p.Schedule, _ = cron.Parse(sch.Cron, sch.Zone)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.parsed) >= maxSpecs {
		clear(s.parsed)
	}
	s.parsed[key] = p
	return p
}

// NamedPorts returns a task's ports by their names in the spec. It has no name for a port without a spec.
func (p *ParsedSpec) NamedPorts(ports []uint32) map[string]uint32 {
	named := map[string]uint32{}
	for i, port := range ports {
		if p != nil && i < len(p.Spec.Ports) {
			named[p.Spec.Ports[i]] = port
		}
	}
	return named
}
