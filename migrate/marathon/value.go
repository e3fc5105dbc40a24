package marathon

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
)

const (
	maxErrors = 20
	// maxNumber is the largest of Marathon's integers. Seconds and MiB up to it do not overflow.
	maxNumber = math.MaxInt32
)

// value is a part of a document. A missing field is null. If a value has the wrong type, its methods record an error
// and return the default.
type value struct {
	node *strict.Node
	path string // within its definition, spelled like a migrate.Finding's
	file string
	errs *[]string
}

func (v value) failf(format string, args ...any) {
	message := location(v.file, v.node.At) + ": " +
		strings.TrimPrefix(v.path+": ", ": ") + fmt.Sprintf(format, args...)
	if len(*v.errs) < maxErrors && !slices.Contains(*v.errs, message) {
		*v.errs = append(*v.errs, message)
	}
}

func (v value) failType(want string) {
	if templateSyntax().MatchString(v.node.Text) {
		want += "; " + templateAdvice
	}
	v.failf("is %s: write %s", v.node.Describe(), want)
}

func (v value) isSet() bool    { return v.node.Kind != strict.Null }
func (v value) isObject() bool { return v.node.Kind == strict.Map }

// has reports whether an object has any of the fields.
func (v value) has(names ...string) bool {
	return v.isObject() && slices.ContainsFunc(names, func(name string) bool { return v.get(name).isSet() })
}

func (v value) or(other value) value {
	if v.isSet() {
		return v
	}
	return other
}

func (v value) expect(kind strict.Kind, want string) {
	if v.isSet() && v.node.Kind != kind {
		v.failType(want)
	}
}

func (v value) child(name string, node *strict.Node) value {
	if node == nil {
		node = &strict.Node{At: v.node.At}
	}
	v.node, v.path = node, strings.TrimPrefix(v.path+"."+name, ".")
	return v
}

// get returns the field at a path such as container.docker.
func (v value) get(path string) value {
	for name := range strings.SplitSeq(path, ".") {
		v.expect(strict.Map, "an object, in { }")
		v = v.child(name, v.node.Field(name))
	}
	return v
}

// fields yields the fields that are not null, sorted by name. Of repeated fields, the last counts.
func (v value) fields(yield func(string, value) bool) {
	v.expect(strict.Map, "an object, in { }")
	nodes := map[string]*strict.Node{}
	for _, f := range v.node.Fields {
		nodes[f.Name] = f.Value
	}
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		if field := v.child(name, nodes[name]); field.isSet() && !yield(name, field) {
			return
		}
	}
}

func (v value) items() (all []value) {
	v.expect(strict.List, "a list, in [ ]")
	for i, node := range v.node.Items {
		all = append(all, value{node, strict.Index(v.path, i), v.file, v.errs})
	}
	return all
}

func (v value) text() string {
	if !v.node.Scalar() {
		v.expect(strict.String, "a string")
	}
	return v.node.Text
}

func (v value) texts() (all []string) {
	for _, item := range v.items() {
		all = append(all, item.text())
	}
	return all
}

func (v value) number(fallback float64) float64 {
	n, err := strconv.ParseFloat(strings.TrimSpace(v.node.Text), 64)
	if err == nil && n >= 0 && n <= maxNumber {
		return n
	}
	if v.isSet() {
		v.failType(fmt.Sprintf("a number from 0 to %d, without a unit", maxNumber))
	}
	return fallback
}

func (v value) integer(fallback int) int {
	n := v.number(float64(fallback))
	if n != math.Trunc(n) {
		v.failType("a whole number")
	}
	return int(n)
}

func (v value) flag(fallback bool) bool {
	return v.enum(strconv.FormatBool(fallback), strconv.FormatBool(!fallback)) == "true"
}

// enum returns one of the choices, by default the first. Like Marathon, it ignores case.
func (v value) enum(choices ...string) string {
	i := slices.IndexFunc(choices, func(c string) bool { return strings.EqualFold(c, v.node.Text) })
	if i < 0 && v.isSet() {
		v.failType("one of " + strings.Join(choices, ", "))
	}
	return choices[max(i, 0)]
}

// encode returns the value as JSON.
func (v value) encode() []byte {
	text, _ := json.Marshal(plainValue(v.node)) // it has only types of JSON, and finite numbers
	return text
}

func plainValue(n *strict.Node) any {
	switch n.Kind {
	case strict.Null:
		return nil
	case strict.Bool:
		return n.Text == "true"
	case strict.Number:
		if number, err := strconv.ParseFloat(n.Text, 64); err == nil {
			return number
		}
	case strict.List:
		items := make([]any, len(n.Items))
		for i, item := range n.Items {
			items[i] = plainValue(item)
		}
		return items
	case strict.Map:
		fields := map[string]any{}
		for _, f := range n.Fields {
			fields[f.Name] = plainValue(f.Value)
		}
		return fields
	case strict.String:
	}
	return n.Text
}
