package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/english"
)

// maxPools is the number of pools that can be read together.
const maxPools = 100

// Pool is a pool that a document of a job file declares.
type Pool struct {
	Name   string   `yaml:"pool"` // team/name
	Slots  int      `yaml:"slots"`
	Stages []string `yaml:"stages"` // sorted; empty for all
	File   string   `yaml:"-"`
	Line   int      `yaml:"-"`
}

// Team returns the team that owns the pool.
func (p Pool) Team() string {
	team, _, _ := strings.Cut(p.Name, "/")
	return team
}

// Allows reports whether workflows of a stage may use the pool.
func (p Pool) Allows(stage string) bool {
	return len(p.Stages) == 0 || slices.Contains(p.Stages, stage)
}

// IsUsedBy reports whether a task of a workflow names the pool.
func (p Pool) IsUsedBy(spec *api.Spec) bool {
	team := api.JobKey(spec.Job).Team()
	for _, task := range spec.Tasks {
		if task.Pool != "" && team+"/"+task.Pool == p.Name {
			return true
		}
	}
	return false
}

// Request returns the request that makes a pool match the declaration.
func (p Pool) Request() api.PoolRequest {
	stages := append([]string{}, p.Stages...)
	return api.PoolRequest{Slots: p.Slots, Stages: &stages}
}

// Describe returns the pool's settings for a message, such as "4 slots for prod".
func (p Pool) Describe() string {
	slots := english.Count(int(p.Slots), "slot")
	if len(p.Stages) == 0 {
		return slots + " for all stages"
	}
	return slots + " for " + strings.Join(p.Stages, ", ")
}

// Render returns the declaration as a document of a job file.
func (p Pool) Render() string {
	text := fmt.Sprintf("pool: %s\nslots: %d\n", p.Name, p.Slots)
	if len(p.Stages) > 0 {
		text += "stages: ['" + strings.Join(p.Stages, "', '") + "']\n"
	}
	return text
}

// PoolRequests returns the requests for pools, by name.
func PoolRequests(pools []Pool) map[string]api.PoolRequest {
	requests := map[string]api.PoolRequest{}
	for _, p := range pools {
		requests[p.Name] = p.Request()
	}
	return requests
}

// declaresPool reports whether doc declares a pool. A job with a misplaced pool field does not.
func declaresPool(doc *strict.Node) bool {
	return hasAny(doc, "pool", "slots") && !hasAny(doc, "job", "jobs", "kind", "extends", "include")
}

// addPool adds the pool that a document declares, unless it is only for other stages than the chosen one.
func (s *session) addPool(src *source, doc *strict.Node) {
	var p Pool
	_, problems := strict.Decode(doc, &p, "yaml")
	if len(problems) == 0 {
		problems = p.validate(doc)
	}
	for _, problem := range problems {
		s.add(s.problem(problem))
	}
	p.File, p.Line, p.Stages = src.name, doc.At.Line, slices.Compact(slices.Sorted(slices.Values(p.Stages)))
	s.poolDocs++
	i := slices.IndexFunc(s.pools, func(other Pool) bool { return other.Name == p.Name })
	switch {
	case len(problems) > 0, s.opts.Stage != "" && !p.Allows(s.opts.Stage):
	case i >= 0 && s.pools[i].File == p.File && s.pools[i].Line == p.Line: // several files include it
	case i >= 0:
		s.fail(doc.At, "pool", "%s is already declared on line %d of %s", p.Name, s.pools[i].Line, s.pools[i].File)
	case len(s.pools) == maxPools:
		s.fail(doc.At, "", "is one pool too many: at most %d can be read together", maxPools)
	default:
		s.pools = append(s.pools, p)
	}
}

func (p Pool) validate(doc *strict.Node) (problems []strict.Problem) {
	check := func(ok bool, field, format string, args ...any) {
		at := doc.At
		if n := doc.Field(field); n != nil {
			at = n.At
		}
		if !ok {
			problems = append(problems, strict.Problem{Path: field, Message: fmt.Sprintf(format, args...), At: at})
		}
	}
	const letters = "1 to 63 lower-case letters, digits and inner hyphens"
	team, name, _ := strings.Cut(p.Name, "/")
	check(stageName().MatchString(team) && stageName().MatchString(name), "pool",
		"%q is not a pool: write it as team/name, each "+letters, strict.Shorten(p.Name))
	check(p.Slots >= 1 && p.Slots <= api.MaxItems, "slots", "must be from 1 to %d", api.MaxItems)
	check(len(p.Stages) <= maxStages, "stages", "has %d entries: at most %d are allowed", len(p.Stages), maxStages)
	for _, stage := range p.Stages[:min(len(p.Stages), maxStages)] {
		check(stageName().MatchString(stage), "stages", "%q must be "+letters, strict.Shorten(stage))
	}
	return problems
}
