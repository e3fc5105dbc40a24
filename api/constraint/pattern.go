package constraint

import (
	"errors"

	"github.com/perigee-sched/perigee/internal/userregexp"
)

// parsePattern parses =~ or !~, and a regular expression.
func (p *parser) parsePattern(name string) (Constraint, error) {
	c := Constraint{name: name, op: matches}
	if p.token == "!~" {
		c.op = notMatches
	}
	p.next()
	if !p.word {
		return c, p.errorf("a regular expression in double quotes")
	}
	pattern, err := p.compile(p.value, MaxPatternSize)
	if errors.Is(err, userregexp.ErrTotal) {
		return c, err
	}
	if err != nil {
		p.scanErr = err.Error()
		if errors.As(err, new(userregexp.SizeError)) {
			p.scanErr += ": list the values with in (…)"
		}
		return c, p.errorf("")
	}
	c.pattern, c.values = pattern, []string{p.value}
	p.next()
	return c, nil
}

// MaxPatternSize limits the regular expressions of a job together, in characters and operators, with counted
// repetitions written out. Placement matches them against each agent, in time proportional to their size.
const MaxPatternSize = 1000

// PatternSize returns how much the constraint counts toward MaxPatternSize.
func (c Constraint) PatternSize() int {
	if c.pattern == nil {
		return 0
	}
	return c.pattern.Size
}

// IsSlow reports whether the constraint has a regular expression that is slow to match a value for the first time.
func (c Constraint) IsSlow() bool { return c.pattern != nil && c.pattern.IsSlow() }
