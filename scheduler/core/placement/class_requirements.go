package placement

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
)

// Requirements are a spec with the parsed form of all its text about agents. They are immutable, so they can be built
// outside the engine's loop, and shared by classes.
type Requirements struct {
	spec                 *api.Spec
	constraints, prefers conditions
	shares               shares
	templateAttributes   []string
	downloads            []string
}

// ParseRequirements parses a valid spec with defaults.
func ParseRequirements(spec *api.Spec) (*Requirements, error) {
	r := &Requirements{spec: spec, templateAttributes: spec.TemplateAttributes(), downloads: downloadsOf(spec)}
	shares := slices.Sorted(maps.Keys(spec.MinShare))
	var errs [3]error
	r.constraints, errs[0] = parseConditions(spec.Constraints)
	r.prefers, errs[1] = parseConditions(spec.Prefer)
	r.shares.conditions, errs[2] = parseConditions(shares)
	if err := errors.Join(errs[:]...); err != nil {
		return nil, fmt.Errorf("read the placement of %s: %w", spec.Job, err)
	}
	r.constraints.joined = true
	for _, text := range shares {
		r.shares.minimum = append(r.shares.minimum, spec.MinShare[text])
	}
	return r, nil
}

// HasCondition reports whether f holds for any constraint, preference or share.
func (r *Requirements) HasCondition(f func(constraint.Constraint) bool) bool {
	return slices.ContainsFunc(slices.Concat(r.constraints.all, r.prefers.all, r.shares.all), f)
}
