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

// Default returns the dedication that follows from a value of Aurora's attribute: ROLE or ROLE/NAME, where the role *
// stands for all, or several of these with commas. A value that names no team admits nobody.
func Default(value string) *record.Dedication {
	d := &record.Dedication{Selector: Selector(api.DedicatedAttribute, value)}
	for entry := range strings.SplitSeq(strings.Trim(value, "{}"), ",") { // Mesos writes a set in braces
		team, _, _ := strings.Cut(strings.TrimSpace(entry), "/")
		d.Jobs = append(d.Jobs, api.NormalizeName(team)+"/*/*")
	}
	slices.Sort(d.Jobs)
	d.Jobs = slices.Compact(d.Jobs)
	return d
}

// Admits reports whether each dedication lists a job. So a second one never opens an agent to more jobs.
func (s Set) Admits(job string) bool {
	matches := func(pattern string) bool { return api.MatchesJob(pattern, job) }
	return !slices.ContainsFunc(s, func(d *record.Dedication) bool { return !slices.ContainsFunc(d.Jobs, matches) })
}

// String lists the selectors.
func (s Set) String() string {
	selectors := make([]string, len(s))
	for i, d := range s {
		selectors[i] = d.Selector
	}
	return strings.Join(selectors, " and ")
}
