// Package dedication decides which dedications apply to an agent, and which jobs they admit. Placement, the API and
// migrations all use it. Whether a job asks for a dedicated agent is for placement to decide.
package dedication

import (
	"iter"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Stored returns the stored dedication with a selector, or nil.
type Stored func(selector string) *record.Dedication

// Set is the dedications of one agent. It is empty if the agent is open to all jobs.
type Set []*record.Dedication

// Of returns the dedications of an agent, whose attributes are names and values. That of its host replaces all others,
// since an operator has singled the machine out. Otherwise those of all its attributes apply.
func Of(stored Stored, host string, attributes iter.Seq2[string, string]) (set Set) {
	if d := stored(host); d != nil {
		return Set{d}
	}
	for name, value := range attributes {
		d := stored(Selector(name, value))
		if d == nil && name == api.DedicatedAttribute {
			d = Default(value)
		}
		if len(d.GetJobs()) > 0 {
			set = append(set, d)
		}
	}
	return set
}

// Selector returns the selector of the agents with an attribute.
func Selector(attribute, value string) string { return attribute + "=" + value }

// AttributeOf returns the attribute that a selector tests, which is "host" for a host name.
func AttributeOf(selector string) string {
	if attribute, _, ok := strings.Cut(selector, "="); ok {
		return attribute
	}
	return "host"
}

// Default returns the dedication that follows from a value of Aurora's attribute.
func Default(value string) *record.Dedication {
	return &record.Dedication{Selector: Selector(api.DedicatedAttribute, value), Jobs: api.DefaultDedicatedJobs(value)}
}

// Admits reports whether the dedications of each attribute list a job. So dedicating a rack never opens a dedicated
// agent in it to more jobs. The values of a repeated attribute are alternatives, as in Aurora.
func (s Set) Admits(job string) bool {
	matches := func(pattern string) bool { return api.MatchesJob(pattern, job) }
	for _, d := range s {
		admitsForAttribute := func(other *record.Dedication) bool {
			isAlternative := other == d || AttributeOf(other.Selector) == AttributeOf(d.Selector)
			return isAlternative && slices.ContainsFunc(other.Jobs, matches)
		}
		if !slices.ContainsFunc(s, admitsForAttribute) {
			return false
		}
	}
	return true
}

// String lists the selectors.
func (s Set) String() string {
	selectors := make([]string, len(s))
	for i, d := range s {
		selectors[i] = d.Selector
	}
	return strings.Join(selectors, " and ")
}
