// Package constraint parses and evaluates placement constraints: conditions on an agent's attributes and
// host name that the agent must meet to run a task.
//
// Each string holds one constraint:
//
//	NAME = VALUE          NAME != VALUE
//	NAME in (VALUE, …)    NAME not in (VALUE, …)
//	NAME < NUMBER         and <=, >, >=
//	NAME =~ REGEXP        NAME !~ REGEXP
//	has NAME              lacks NAME
//
// NAME is an attribute of the agent, or host (also hostname). A VALUE with blanks, commas or brackets
// must be in double quotes. The words has, lacks, in and not must be in lower case.
//
// Values are compared as text, the way Mesos shows an attribute: ranges are [1-5]. Mesos shows the scalar
// 8.0 as 8, so = 8.0 matches 8. <, <=, > and >= compare numbers, and an agent whose attribute is not a
// number fails them. An agent without the attribute only meets !=, !~, not in and lacks. A regular
// expression has RE2's syntax, and must match the whole value.
//
// The package handles single constraints. The scheduler requires all of a job's constraints, and supplies
// the agents' attributes.
package constraint

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api/nearest"
	"github.com/perigee-sched/perigee/internal/userregexp"
)

// Attributes provides an agent's attributes as text, and its host name as the attribute host.
type Attributes interface {
	Attribute(name string) (value string, ok bool)
}

type operator uint8

const (
	equal operator = iota
	notEqual
	in
	notIn
	less
	lessOrEqual
	greater
	greaterOrEqual
	has
	lacks
	matches
	notMatches
)

var symbols = map[operator]string{
	equal: "=", notEqual: "!=", in: "in", notIn: "not in", less: "<", lessOrEqual: "<=",
	greater: ">", greaterOrEqual: ">=", has: "has", lacks: "lacks", matches: "=~", notMatches: "!~",
}

// Constraint is one condition. The zero value is not valid; use Parse.
type Constraint struct {
	name       string
	op         operator
	values     []string
	normalized []string           // numbers in values, in the format of Mesos
	pattern    *userregexp.Regexp // right side of =~ and !~
	number     float64            // right side of <, <=, > and >=
}

// Name returns the attribute that the constraint tests. For hostname, it returns host.
func (c Constraint) Name() string { return c.name }

// NeedsAttribute reports whether only agents with the attribute can meet the constraint.
func (c Constraint) NeedsAttribute() bool {
	return c.op != notEqual && c.op != notIn && c.op != notMatches && c.op != lacks
}

// Match reports whether an agent meets the constraint.
func (c Constraint) Match(agent Attributes) bool {
	value, ok := agent.Attribute(c.name)
	switch c.op {
	case has:
		return ok
	case lacks:
		return !ok
	case matches, notMatches:
		return (ok && c.pattern.Match(value)) == (c.op == matches)
	case equal, in:
		return ok && c.hasValue(value)
	case notEqual, notIn:
		return !ok || !c.hasValue(value)
	}
	n, err := strconv.ParseFloat(value, 64)
	if !ok || err != nil || math.IsInf(n, 0) {
		return false
	}
	switch c.op {
	case less:
		return n < c.number
	case lessOrEqual:
		return n <= c.number
	case greater:
		return n > c.number
	}
	return n >= c.number
}

// hasValue reports whether value is among the constraint's values.
func (c Constraint) hasValue(value string) bool {
	return slices.Contains(c.values, value) || slices.Contains(c.normalized, value)
}

// CheckAttributes returns an error if a condition can only hold because no agent has its attribute, as in kernal !=
// 6.1. names are the attributes that agents have.
func CheckAttributes(conditions []Constraint, names []string) error {
	for _, c := range conditions {
		if c.op != notEqual && c.op != notIn && c.op != notMatches || c.name == "host" ||
			slices.Contains(names, c.name) {
			continue
		}
		hint := ""
		if near := nearest.Name(c.name, names); near != "" {
			hint = fmt.Sprintf(": did you mean %s?", near)
		}
		return fmt.Errorf("no agent has the attribute %s%s", c.name, hint)
	}
	return nil
}

// String returns the canonical form of the constraint, such as "rack in (r1, r2)". Parse reads it back as
// the same constraint, and the reasons for pending tasks show it.
func (c Constraint) String() string {
	symbol := symbols[c.op]
	switch c.op {
	case has, lacks:
		return symbol + " " + c.name
	case in, notIn:
		values := make([]string, len(c.values))
		for i, v := range c.values {
			values[i] = quoteValue(v)
		}
		return quoteName(c.name) + " " + symbol + " (" + strings.Join(values, ", ") + ")"
	}
	return quoteName(c.name) + " " + symbol + " " + quoteValue(c.values[0])
}

// quoteName quotes an attribute name at the start of a constraint if it would otherwise be read as a
// keyword.
func quoteName(name string) string {
	if name == "has" || name == "lacks" || name == "not" {
		return strconv.Quote(name)
	}
	return name
}

func quoteValue(v string) string {
	if v == "" || strings.ContainsFunc(v, func(r rune) bool { return !isWord(r) }) {
		return strconv.Quote(v)
	}
	return v
}
