package config

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/userregexp"
)

// variableType is the type of a variable.
type variableType string

// The types of variables.
const (
	stringVariable variableType = "string"
	intVariable    variableType = "int"
	floatVariable  variableType = "float"
	boolVariable   variableType = "bool"
	listVariable   variableType = "list" // a list of strings
)

var variableTypes = []string{"string", "int", "float", "bool", "list"}

// Limits for the pattern of a variable.
const (
	maxPattern     = 2048        // bytes
	maxPatternSize = 20_000      // see userregexp.Regexp.Size
	maxMatchSteps  = 100_000_000 // its size times the bytes of the value
)

// declared is the declaration of a variable.
type declared struct {
	// Type of the value: string, int, float, bool or list. By default the type of `default`,
	// or string.
	Type variableType `yaml:"type"`
	// Whether a value must be given. There is no default then.
	Required bool `yaml:"required"`
	// Value if none is given.
	Default anyValue `yaml:"default"`
	// Regular expression (RE2) that the whole value must match.
	Pattern string `yaml:"pattern"`
	// Allowed values; any if empty.
	Values []string `yaml:"values"`
	// Description, shown when the value is missing.
	Description string `yaml:"description"`
}

// anyValue accepts any scalar or list. The value is taken from the tree later.
type anyValue struct{}

func (*anyValue) UnmarshalText([]byte) error { return nil }

// builtIns are variables derived from the job's name, and uri, the URI of the artifact that contains the
// sha256_from.
var builtIns = []string{"team", "stage", "name", "uri"}

func (c *shapeChecker) checkVariables(n *strict.Node, path string) {
	if isExplicitNull(n) {
		return
	}
	if n.Kind != strict.Map {
		c.failType(n, path, "a map of variables")
		return
	}
	if len(n.Fields) > 200 {
		c.fail(n.At, path, "has %d entries: at most 200 are allowed", len(n.Fields))
		return
	}
	for _, f := range n.Fields {
		at := strict.Join(path, f.Name)
		switch {
		case slices.Contains(builtIns, f.Name):
			c.fail(f.At, at, "%s is reserved, as are %s: choose another name", f.Name, strings.Join(builtIns, ", "))
		case !variableName().MatchString(f.Name):
			c.fail(f.At, at, "%q is not a variable name: it must be a lower-case letter, "+
				"then up to 62 lower-case letters, digits and _", strict.Shorten(f.Name))
		}
		switch {
		case f.Value.Kind == strict.Map:
			c.checkDeclaration(f, at)
		case f.Value.Kind == strict.Null && !isExplicitNull(f.Value):
			c.failType(f.Value, at, "a value, or a map with type, default and the like")
		}
	}
}

func (c *shapeChecker) checkDeclaration(f strict.Field, path string) {
	var d declared
	_, problems := strict.Decode(f.Value, &d, "yaml")
	for _, p := range problems {
		c.fail(p.At, path+"."+p.Path, "%s", p.Message)
	}
	at := func(name string) strict.Position { return f.Value.Field(name).At }
	if d.Type != "" && !slices.Contains(variableTypes, string(d.Type)) {
		c.fail(at("type"), path+".type", "%q is not a type%s",
			strict.Shorten(string(d.Type)), formatChoices(string(d.Type), variableTypes))
	}
	if len(d.Pattern) > maxPattern {
		c.fail(at("pattern"), path+".pattern", "is %d bytes long: at most %d are allowed", len(d.Pattern), maxPattern)
	} else if d.Pattern != "" {
		_, err := c.patterns.Compile(d.Pattern, maxPatternSize)
		if errors.As(err, new(*syntax.Error)) {
			c.fail(at("pattern"), path+".pattern", "is not a regular expression: %s",
				strings.TrimPrefix(err.Error(), "error parsing regexp: "))
		} else if err != nil {
			c.fail(at("pattern"), path+".pattern", "is too large: %v", err)
		}
	}
	def := f.Value.Field("default")
	if def != nil && def.Kind == strict.Map {
		c.failType(def, path+".default", "a value or a list")
	}
	if def != nil && d.Required {
		c.fail(def.At, path+".default", "contradicts required: true; leave out one of them")
	}
}

// variable is a variable of a job.
type variable struct {
	declared
	name  string
	at    strict.Position
	def   *strict.Node // default, nil if there is none
	state int          // 0 (unresolved), stateResolving or stateResolved
	// result is nil if there is no valid value, which has been reported.
	result  *strict.Node
	origin  string // where the result came from, for users; "" if obvious
	dir     string // base directory for relative paths in the result
	isGiven bool   // the result is not its default
}

const (
	stateResolving = 1 + iota
	stateResolved
)

func builtIn(name, value string) *variable {
	return &variable{name: name, state: stateResolved, result: &strict.Node{Kind: strict.String, Text: value}}
}

// declare sets up the variables of a job.
func (b *builder) declare(n *strict.Node) {
	b.vars = map[string]*variable{}
	for _, name := range builtIns {
		b.knownVars[name] = true
	}
	if n == nil {
		return
	}
	for _, f := range n.Fields {
		if f.Removed {
			continue
		}
		v := &variable{name: f.Name, at: f.At, def: field(f.Value, "default")}
		strict.Decode(f.Value, &v.declared, "yaml") // shapeChecker has reported any problems
		b.vars[f.Name] = v
		b.names = append(b.names, f.Name)
		b.knownVars[f.Name] = true
	}
}

// resolveVariable returns the named variable with its value resolved, or nil if there is no such variable.
func (b *builder) resolveVariable(name string) *variable {
	v := b.vars[name]
	if v == nil || v.state == stateResolved {
		return v
	}
	path := strict.Join("variables", name)
	if v.state == stateResolving {
		cycle := append(b.expanding[slices.Index(b.expanding, name):len(b.expanding):len(b.expanding)], name)
		b.fail(v.at, path, "refers to itself: %s", strings.Join(cycle, " → "))
		v.state = stateResolved
		return v
	}
	v.state = stateResolving
	b.expanding = append(b.expanding, name)
	defer func() { b.expanding = b.expanding[:len(b.expanding)-1] }()
	given, isGiven, problem := b.given(v)
	if problem != "" {
		b.fail(v.at, path, "%s", problem)
		v.state = stateResolved
		return v
	}
	v.isGiven = isGiven
	var value *strict.Node
	if v.def != nil && (v.Type == "" || !isGiven) {
		value = b.expand(v.def, &fieldPath{parent: &fieldPath{name: "variables"}, name: name})
		if v.state == stateResolved || b.reported[value.At] {
			v.state = stateResolved
			return v
		}
		if v.Type == "" {
			v.Type = inferType(value)
		}
		v.origin, v.dir = fmt.Sprintf("%s:%d", v.def.At.File, v.def.At.Line), filepath.Dir(v.def.At.File)
	}
	v.state = stateResolved
	at := v.at
	if v.def != nil {
		at = v.def.At
	}
	if isGiven {
		value, at, v.origin, v.dir = given.node, given.node.At, given.origin, given.dir
	}
	if given.isStored && v.Type == listVariable {
		value = storedList(value)
	}
	if value == nil {
		description := ""
		if v.Description != "" {
			description = " (" + v.Description + ")"
		}
		b.fail(at, path, "has no value: give it one with --set %s=…%s", name, description)
		return v
	}
	if v.Type == listVariable && !b.budget.charge(nodeCost*(len(value.Items)+strings.Count(value.Text, ","))) {
		return v
	}
	result, problem := v.convert(value)
	if problem != "" {
		t := b.fail(at, path, "%s", problem)
		t.where = given.flag
		if isGiven {
			t.context = []string{fmt.Sprintf("declared in %s:%d", v.at.File, v.at.Line)}
		}
		return v
	}
	v.result = result
	return v
}

// inferType infers the type of a variable from its default.
func inferType(n *strict.Node) variableType {
	switch {
	case n.Kind == strict.List:
		return listVariable
	case n.Kind == strict.Bool:
		return boolVariable
	case n.Kind != strict.Number:
		return stringVariable
	}
	if whole, ok := n.Whole(); ok && whole == n.Text { // not for 3.0, since it may be overridden with 3.5
		if _, err := strconv.ParseInt(whole, 10, 64); err != nil {
			return stringVariable // too long for an int, so a numeric ID
		}
		return intVariable
	}
	if _, ok := n.Number(); ok {
		return floatVariable
	}
	return stringVariable
}

// convert converts n to v's type, or returns why it is invalid.
func (v *variable) convert(n *strict.Node) (result *strict.Node, problem string) {
	var pattern *userregexp.Regexp
	if v.Pattern != "" {
		pattern, _ = userregexp.Compile(v.Pattern, maxPatternSize) // shapeChecker has compiled it
	}
	length := len(n.Text)
	for _, item := range n.Items {
		length += 1 + len(item.Text)
	}
	if pattern != nil && length > maxMatchSteps/pattern.Size {
		return nil, fmt.Sprintf("has %d bytes, and its pattern can check %d: simplify the pattern",
			length, maxMatchSteps/pattern.Size)
	}
	if n.Kind == strict.String && n.Plain && v.Type == listVariable { // given as comma-separated text
		list := &strict.Node{Kind: strict.List, At: n.At}
		for _, item := range strict.Split(n.Text) {
			list.Items = append(list.Items, &strict.Node{Kind: strict.String, Text: item, At: n.At})
		}
		n = list
	}
	if v.Type == listVariable {
		if n.Kind != strict.List {
			return nil, "wants a list, not " + n.Describe()
		}
		out := &strict.Node{Kind: strict.List, At: n.At}
		for _, item := range n.Items {
			i, problem := v.convertScalar(item, stringVariable, pattern)
			if problem != "" {
				return nil, problem
			}
			out.Items = append(out.Items, i)
		}
		return out, ""
	}
	return v.convertScalar(n, v.Type, pattern)
}

// convertScalar converts a scalar to typ and checks it. pattern is the compiled Pattern, or nil.
func (v *variable) convertScalar(n *strict.Node, typ variableType, pattern *userregexp.Regexp) (*strict.Node, string) {
	if !n.Scalar() {
		return nil, fmt.Sprintf("wants %s, not %s", typeHints[typ], n.Describe())
	}
	out := &strict.Node{Kind: strict.String, Text: n.Text, At: n.At}
	ok := true
	switch typ {
	case intVariable:
		out.Text, ok = n.Whole()
		_, err := strconv.ParseInt(out.Text, 10, 64)
		ok = ok && err == nil
		out.Kind, out.Plain = strict.Number, true
	case floatVariable:
		out.Text, ok = n.Number()
		f, err := strconv.ParseFloat(out.Text, 64)
		ok = ok && err == nil && !math.IsInf(f, 0)
		out.Kind, out.Plain = strict.Number, true
	case boolVariable:
		_, ok = n.Truth()
		// Keep the spelling: a command may want True.
		out.Kind, out.Plain, out.Text = strict.Bool, true, strings.TrimSpace(n.Text)
	}
	switch {
	case !ok:
		return nil, fmt.Sprintf("%s is not %s", quoteNode(n), typeHints[typ])
	case len(n.Text) > api.MaxSpec:
		return nil, fmt.Sprintf("is %d bytes long: at most %d are allowed", len(n.Text), api.MaxSpec)
	case len(v.Values) > 0 && !slices.Contains(v.Values, out.Text):
		return nil, fmt.Sprintf("%s is not allowed%s", quoteNode(n), formatChoices(out.Text, v.Values))
	case pattern != nil && !pattern.Match(out.Text):
		return nil, fmt.Sprintf("%s does not match the pattern %s", quoteNode(n), v.Pattern)
	}
	return out, ""
}

var typeHints = map[variableType]string{
	stringVariable: "a string",
	intVariable:    "an int: it must be a whole number",
	floatVariable:  "a float: it must be a number such as 0.5",
	boolVariable:   "a bool: it must be true or false",
	listVariable:   "a list",
}

func quoteNode(n *strict.Node) string { return strconv.Quote(strict.Shorten(n.Text)) }
