package api

import (
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/api/strict"
)

// MaxSpread is the maximum number of attributes in Spread.
const MaxSpread = 4

// hostAttribute is the attribute for an agent's host name. Specs may also write hostname.
const hostAttribute = "host"

// SpreadOver returns the attributes that instances are spread over, in order of precedence: each only breaks ties of
// the earlier ones.
func (s *Spec) SpreadOver() []string {
	if s.Spread == "" {
		return nil
	}
	levels := strings.Split(s.Spread, ",")
	for i, name := range levels {
		if levels[i] = strings.TrimSpace(name); levels[i] == "hostname" {
			levels[i] = hostAttribute
		}
	}
	return levels
}

func (p *problems) checkSpread(s Spec) {
	levels := s.SpreadOver()
	if len(levels) > MaxSpread {
		p.add("spread", s.Spread, "has %d attributes: at most %d are allowed", len(levels), MaxSpread)
		return
	}
	for i, name := range levels {
		switch {
		case !attributeName().MatchString(name):
			p.checkAttribute("spread", name)
		case slices.Contains(levels[:i], name):
			p.add("spread", s.Spread, "has %s twice", name)
		case name == hostAttribute && i < len(levels)-1:
			p.add("spread", s.Spread, "has %s after host, but each host has only one: put host last",
				strict.Shorten(levels[i+1]))
		}
	}
}

// checkConstraint checks a constraint and returns its canonical form.
func (p *problems) checkConstraint(parser *constraint.Parser, at, text string) (canonical string, ok bool) {
	if !p.checkRequired(at, text, 4096) {
		return "", false
	}
	c, err := parser.Parse(text)
	if err != nil {
		p.add(at, text, "%v", err)
		return "", false
	}
	return c.String(), true
}

// MaxMinShare is the maximum number of conditions in MinShare.
const MaxMinShare = 8

func (p *problems) checkMinShare(parser *constraint.Parser, shares map[string]Portion) {
	seen := map[string]bool{}
	for _, text := range slices.Sorted(maps.Keys(shares))[:p.checkCount("min_share", len(shares), MaxMinShare)] {
		at := strict.Join("min_share", text)
		canonical, ok := p.checkConstraint(parser, at, text)
		switch {
		case ok && seen[canonical]:
			p.add(at, text, "is given twice: it is the same as %s", strict.Shorten(canonical))
		case shares[text] == "":
			p.add(at, nil, "is missing: write it as 3 or 70%%")
		}
		seen[canonical] = true
		p.checkPortion(at, shares[text], 1)
	}
}

// MaxRelations is the maximum number of entries in Near, and in Apart.
const MaxRelations = 16

// checkRelations checks Near or Apart.
func (p *problems) checkRelations(field string, jobs map[string]string) {
	for _, job := range slices.Sorted(maps.Keys(jobs))[:p.checkCount(field, len(jobs), MaxRelations)] {
		at := strict.Join(field, job)
		if p.checkPattern(at, job, 3*64) {
			err := CheckJobPattern(job)
			if !strings.ContainsAny(job, `*?[\`) {
				_, _, _, err = ParseJobKey(job)
			}
			if err != nil {
				p.add(at, job, "%v", err)
			}
		}
		p.checkAttribute(at, jobs[job])
	}
}

// checkContradictions reports entries of Apart that can never be met.
func (p *problems) checkContradictions(s Spec) {
	for _, job := range slices.Sorted(maps.Keys(s.Apart)) {
		switch at, attribute := strict.Join("apart", job), s.Apart[job]; {
		case job == s.Job:
			p.add(at, attribute, "is this job itself: to keep its tasks apart from each other, use limits: {%s: 1}",
				strict.Shorten(attribute))
		case s.Near[job] == attribute:
			p.add(at, attribute, "contradicts near, which has the same entry: leave out one of them")
		}
	}
}

// MaxPrefer is the maximum number of conditions in Prefer.
const MaxPrefer = 16

func (p *problems) checkPrefer(parser *constraint.Parser, conditions []string) {
	seen := map[string]bool{}
	for i, text := range conditions[:p.checkCount("prefer", len(conditions), MaxPrefer)] {
		at := strict.Index("prefer", i)
		canonical, ok := p.checkConstraint(parser, at, text)
		if ok && seen[canonical] {
			p.add(at, text, "%q is given twice", strict.Shorten(text))
		}
		seen[canonical] = true
	}
}

// PatternSize returns the size of all regular expressions in a job's conditions on agents, 0 if there are none. It
// stops counting above constraint.MaxPatternSize.
func (s *Spec) PatternSize() (size int) {
	for _, text := range slices.Concat(s.Constraints, s.Prefer, slices.Collect(maps.Keys(s.MinShare))) {
		if size <= constraint.MaxPatternSize && strings.Contains(text, "~") {
			c, _ := constraint.Parse(text) // checkConstraint reports errors
			size += c.PatternSize()
		}
	}
	return size
}

func (p *problems) checkPatterns(s Spec) {
	if len(*p) == 0 && s.PatternSize() > constraint.MaxPatternSize {
		p.add("constraints", nil, "the regular expressions here, in prefer and in min_share have more than %d "+
			"characters and operators together: list the values with in (…)", constraint.MaxPatternSize)
	}
}
