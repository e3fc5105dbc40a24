package marathon

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// rule is a constraint of the old scheduler.
type rule struct{ from, field, operator, operand value }

// ruleOf reads a constraint that is written as a list.
func ruleOf(v value) (rule, bool) {
	parts := v.items()
	if len(parts) != 2 && len(parts) != 3 {
		v.failf(`is not a constraint: write "constraints": [["hostname", "UNIQUE"], ["rack", "LIKE", "r[12]"]]`)
		return rule{}, false
	}
	parts = append(parts, v.child("value", nil))
	return rule{v, parts[0], parts[1], parts[2]}, true
}

func (r rule) attribute() string {
	builtIn := map[string]string{"hostname": "host", "@hostname": "host", "@region": "region", "@zone": "zone"}
	return cmp.Or(builtIn[r.field.text()], r.field.text())
}

// addConstraint follows Marathon's Constraints. Chronos says EQUALS for IS, and Metronome also EQ.
func (b *builder) addConstraint(r rule) {
	attribute, operand := r.attribute(), r.operand.text()
	if r.field.text() == "host" {
		b.note(migrate.Decide, r.from, "in Perigee, host is the agent's host name, and not an attribute")
	}
	operator := r.operator.enum("IS", "UNIQUE", "CLUSTER", "GROUP_BY", "LIKE", "UNLIKE", "MAX_PER", "EQUALS", "EQ")
	switch {
	case operator == "UNIQUE":
		b.limit(attribute, 1)
	case operator == "GROUP_BY":
		b.spread(attribute)
		b.note(migrate.Changed, r.from, "becomes `spread`, over all values that agents have, whatever their number")
	case operator == "CLUSTER" && operand == "":
		b.keepTogether(r)
	case operand == "":
		r.from.failf("%s needs a value: add one", operator)
	case operator == "MAX_PER":
		b.limit(attribute, r.operand.integer(1))
	case operator == "LIKE":
		b.require(attribute + " =~ " + b.pattern(r))
	case operator == "UNLIKE":
		b.require(attribute + " !~ " + b.pattern(r))
	default:
		b.require(attribute + " = " + strconv.Quote(operand))
		if strings.ContainsAny(operand, "[{") {
			b.note(migrate.Decide, r.from, "write a set or ranges as `perigee agent list` shows them")
		}
	}
}

func (b *builder) require(condition string) {
	if !slices.Contains(b.Spec.Constraints, condition) {
		b.Spec.Constraints = append(b.Spec.Constraints, condition)
	}
}

func (b *builder) requireAttribute(attribute string) {
	if attribute != "host" {
		b.require("has " + attribute)
	}
}

func (b *builder) limit(attribute string, n int) {
	b.requireAttribute(attribute)
	migrate.Put(&b.Spec.Limits, attribute, min(n, cmp.Or(b.Spec.Limits[attribute], n)))
}

func (b *builder) spread(attribute string) {
	levels := b.Spec.SpreadOver()
	if slices.Contains(levels, attribute) {
		return
	}
	at := slices.Index(append(levels, "host"), "host") // host must come last
	b.Spec.Spread = strings.Join(slices.Insert(levels, at, attribute), ", ")
}

func (b *builder) keepTogether(r rule) {
	b.requireAttribute(r.attribute())
	b.importer.links = append(b.importer.links, func() {
		if b.Spec.Near != nil {
			b.note(migrate.Missing, r.from, "is left out: `near` keeps tasks together by one attribute only")
			return
		}
		migrate.Put(&b.Spec.Near, b.Spec.Job, r.attribute())
	})
}

// javaClass matches the start of a union or an intersection of character classes, which RE2 reads as plain characters.
var javaClass = lazyregexp.New(`(^|[^\\])\[(\\.|[^]\\])*(&&|\[)`)

// pattern returns a quoted regular expression. If only Java understands it, the result does not validate.
func (b *builder) pattern(r rule) string {
	text := r.operand.text()
	if javaClass().MatchString(text) {
		text = "(?java)" + text
	}
	if _, err := regexp.Compile(text); err != nil {
		b.note(migrate.Missing, r.from, "rewrite `%s` for RE2, which has no lookaround, backreferences or nested "+
			"classes; `!~` negates", r.operand.text())
	}
	return strconv.Quote(text)
}
