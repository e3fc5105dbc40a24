package strict

import (
	"cmp"
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Problem is one error in a source.
type Problem struct {
	Path    string // such as health.http.port; "" for the whole source
	Message string // why the value is invalid, and what is allowed
	Value   any    // the given value, if that helps
	At      Position
	// Unknown means that there is no field with this path.
	Unknown bool
	// Meant is the suggested replacement for an unknown path.
	Meant string
	// More is the number of further problems that this one stands for, see Limit.
	More int
}

// MaxProblems is the maximum number of problems in one report.
const MaxProblems = 100

// maxUnlisted is how many further problems decoding counts before it stops.
const maxUnlisted = 10 * MaxProblems

// Limit returns at most MaxProblems problems, followed by one with the number of omitted ones. It accepts its own
// results.
func Limit(problems []Problem) []Problem {
	more, listed := 0, make([]Problem, 0, min(len(problems), MaxProblems+1))
	for _, p := range problems {
		switch {
		case p.More > 0:
			more += p.More
		case len(listed) < MaxProblems:
			listed = append(listed, p)
		default:
			more++
		}
	}
	if more > 0 {
		listed = append(listed, Problem{Message: AndMore(more), More: more})
	}
	return listed
}

// AndMore returns the text that ends a shortened list of problems.
func AndMore(n int) string { return fmt.Sprintf("and %d more problems", n) }

// Location is the position of a value, and of its key, in the source.
type Location struct {
	Key, Value Position
	// Zero is set if the given value is the zero of its type, so that it cannot be distinguished from a missing one
	// after decoding.
	Zero bool
	// Entry is set for an entry of a map with user-defined keys.
	Entry bool
}

// Locations maps the paths of all given values to their positions.
type Locations map[string]Location

// Lookup returns the position to show for the value at path. For a missing value, it is the position of the
// enclosing field.
func (p Locations) Lookup(path string) Position {
	if place, ok := p[path]; ok {
		if place.Entry {
			return place.Key
		}
		return place.Value
	}
	for path != "" {
		path = Parent(path)
		if place, ok := p[path]; ok {
			return place.Key
		}
	}
	return p[""].Key
}

// Decode decodes tree into the struct that into points to, whose fields are named by the struct tag key
// ("json", "yaml"). It continues after a problem, leaves the value concerned at its zero, and returns the
// problems in the order of the source, as Limit does.
//
// Types that implement encoding.TextUnmarshaler accept strings and numbers. Numbers and booleans may be
// quoted, see Node.Whole. Strings accept unquoted scalars as written. A slice type with a method
// OneForList accepts a single scalar for a list. A string with the struct tag joined:", " also accepts a
// list of scalars and joins them with that separator. A struct with a field tagged alone:"true" also accepts a
// scalar, or a list, which is the value of that field. In JSON, null is the same as a missing field. In
// YAML it is an error, because a forgotten value also reads as null.
func Decode(tree *Node, into any, key string) (Locations, []Problem) {
	v := reflect.ValueOf(into).Elem()
	d := &decoder{key: key, root: v.Type(), locations: Locations{"": {Key: tree.At, Value: tree.At}}}
	return d.locations, d.decode(tree, v)
}

// Fill is like Decode for callers that need no locations. The locations of a large body take more memory than the body.
func Fill(tree *Node, into any, key string) []Problem {
	v := reflect.ValueOf(into).Elem()
	return (&decoder{key: key, root: v.Type()}).decode(tree, v)
}

type decoder struct {
	key       string
	root      reflect.Type
	locations Locations // nil if they are not needed
	problems  []Problem
	omitted   int // problems beyond MaxProblems, which are only counted
}

func (d *decoder) decode(tree *Node, v reflect.Value) []Problem {
	d.decodeValue(tree, v, "")
	if d.omitted == 0 {
		return d.problems
	}
	return append(d.problems, Problem{Message: AndMore(d.omitted), More: d.omitted})
}

// dropIfFull reports whether the list of problems is full, and if so counts one omitted problem.
func (d *decoder) dropIfFull() bool {
	if len(d.problems) < MaxProblems {
		return false
	}
	d.omitted++
	return true
}

func (d *decoder) recordLocation(path string, p Location) {
	if d.locations != nil {
		d.locations[path] = p
	}
}

func (d *decoder) fail(n *Node, path, format string, args ...any) {
	if d.dropIfFull() {
		return
	}
	p := Problem{Path: path, Message: fmt.Sprintf(format, args...), At: n.At}
	if n.Scalar() {
		p.Value = Shorten(n.Text)
	}
	d.problems = append(d.problems, p)
}

// failType reports that the value at path has the wrong type.
func (d *decoder) failType(n *Node, path, wanted string) {
	if n.Kind == Null && n.Plain {
		d.fail(n, path, "is empty: it wants %s; leave it out if it is not needed", wanted)
		return
	}
	d.fail(n, path, "wants %s, not %s", wanted, n.Describe())
}

func (d *decoder) decodeValue(n *Node, v reflect.Value, path string) {
	if d.omitted >= maxUnlisted {
		return
	}
	if v.Kind() == reflect.Pointer {
		p := reflect.New(v.Type().Elem())
		before := len(d.problems) + d.omitted
		d.decodeValue(n, p.Elem(), path)
		if len(d.problems)+d.omitted == before || p.Elem().Kind() == reflect.Struct {
			v.Set(p)
		}
		return
	}
	if u, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok {
		d.decodeText(n, u, path)
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		d.decodeStruct(n, v, path)
	case reflect.Map:
		d.decodeMap(n, v, path)
	case reflect.Slice:
		d.decodeSlice(n, v, path)
	case reflect.Interface:
		d.decodeAny(n, v, path)
	default:
		d.decodeScalar(n, v, path)
	}
}

// decodeAny decodes n to the types of encoding/json, except that whole numbers become int64.
func (d *decoder) decodeAny(n *Node, v reflect.Value, path string) {
	var value reflect.Value
	switch n.Kind {
	case Null:
		return
	case Map:
		value = reflect.New(reflect.TypeFor[map[string]any]()).Elem()
	case List:
		value = reflect.New(reflect.TypeFor[[]any]()).Elem()
	case Bool:
		value = reflect.New(reflect.TypeFor[bool]()).Elem()
	case Number:
		value = reflect.New(reflect.TypeFor[float64]()).Elem()
		if text, whole := n.Whole(); whole {
			if i, err := strconv.ParseInt(text, 10, 64); err == nil {
				v.Set(reflect.ValueOf(i))
				return
			}
		}
	default:
		value = reflect.New(reflect.TypeFor[string]()).Elem()
	}
	d.decodeValue(n, value, path)
	v.Set(value)
}

func (d *decoder) decodeText(n *Node, u encoding.TextUnmarshaler, path string) {
	given := n.Text
	switch n.Kind {
	case Null:
		d.failType(n, path, "a value")
		return
	case Bool, List, Map:
		given = n.Describe() // rejected below, with the allowed values
	case Number, String:
	}
	if err := u.UnmarshalText([]byte(given)); err != nil {
		d.fail(n, path, "%v", err)
	}
}

func (d *decoder) decodeScalar(n *Node, v reflect.Value, path string) {
	switch v.Kind() {
	case reflect.String:
		if n.Kind != String && (!n.Plain || n.Kind == Null || !n.Scalar()) {
			d.failType(n, path, "a string")
			return
		}
		v.SetString(n.Text)
	case reflect.Bool:
		value, ok := n.Truth()
		if !ok {
			d.failType(n, path, "true or false")
			return
		}
		v.SetBool(value)
	case reflect.Int:
		text, ok := n.Whole()
		i, err := strconv.ParseInt(text, 10, 64)
		if !ok || err != nil {
			d.failType(n, path, "a whole number")
			return
		}
		v.SetInt(i)
	case reflect.Uint32, reflect.Uint64:
		text, ok := n.Whole()
		u, err := strconv.ParseUint(text, 10, v.Type().Bits())
		if !ok || err != nil {
			d.failType(n, path, "a whole number from 0")
			return
		}
		v.SetUint(u)
	case reflect.Float64:
		text, ok := n.Number()
		f, err := strconv.ParseFloat(text, 64)
		if !ok || err != nil {
			d.failType(n, path, "a number")
			return
		}
		v.SetFloat(f)
	default:
		panic("strict: cannot decode " + v.Type().String())
	}
}

func (d *decoder) decodeSlice(n *Node, v reflect.Value, path string) {
	if _, one := v.Interface().(interface{ OneForList() }); one && n.Scalar() && n.Kind != Null {
		n = &Node{Kind: List, At: n.At, Items: []*Node{n}}
	}
	if n.Kind != List {
		d.failType(n, path, "a list")
		return
	}
	list := reflect.MakeSlice(v.Type(), len(n.Items), len(n.Items))
	for i, item := range n.Items {
		p := Index(path, i)
		d.decodeValue(item, list.Index(i), p)
		d.recordLocation(p, Location{Key: item.At, Value: item.At, Zero: list.Index(i).IsZero()})
	}
	v.Set(list)
}

func (d *decoder) decodeMap(n *Node, v reflect.Value, path string) {
	if n.Kind != Map {
		d.failType(n, path, "a map")
		return
	}
	m := reflect.MakeMapWithSize(v.Type(), len(n.Fields))
	for _, f := range n.Fields {
		if f.Removed {
			continue
		}
		p, name := Join(path, f.Name), reflect.ValueOf(f.Name)
		if m.MapIndex(name).IsValid() {
			d.failDuplicate(n, f, p)
			continue
		}
		e := reflect.New(v.Type().Elem()).Elem()
		d.decodeValue(f.Value, e, p)
		d.recordLocation(p, Location{Key: f.At, Value: f.Value.At, Zero: e.IsZero(), Entry: true})
		m.SetMapIndex(name, e)
	}
	v.Set(m)
}

// failDuplicate reports a field of n that has the same name as an earlier one.
func (d *decoder) failDuplicate(n *Node, f Field, path string) {
	if d.dropIfFull() {
		return
	}
	first := slices.IndexFunc(n.Fields, func(other Field) bool { return other.Name == f.Name && !other.Removed })
	d.problems = append(d.problems, Problem{Path: path, At: f.At,
		Message: fmt.Sprintf("is given twice: it is on line %d already", n.Fields[first].At.Line)})
}

func (d *decoder) decodeStruct(n *Node, v reflect.Value, path string) {
	known := fieldsOf(v.Type(), d.key)
	if n.Scalar() || n.Kind == List {
		n = n.expandShorthand(known)
	}
	if n.Kind != Map {
		d.failType(n, path, "a map with "+enumerate(Names(v.Type(), d.key)))
		return
	}
	given := make([]bool, len(known))
	for _, f := range n.Fields {
		k, ok := known[f.Name]
		switch {
		case !ok:
			d.failUnknown(f, v.Type(), path)
			continue
		case f.Removed:
			continue
		case given[k.number]:
			d.failDuplicate(n, f, Join(path, f.Name))
			continue
		case f.Value.Kind == Null && !f.Value.Plain:
			continue
		}
		given[k.number] = true
		field, value, p := v.FieldByIndex(k.index), f.Value, Join(path, f.Name)
		if k.joined != "" {
			value = value.joinItems(k.joined)
		}
		d.decodeValue(value, field, p)
		d.recordLocation(p, Location{Key: f.At, Value: f.Value.At, Zero: field.IsZero()})
	}
}

// failUnknown reports a field that the struct type t at path does not have.
func (d *decoder) failUnknown(f Field, t reflect.Type, path string) {
	if d.dropIfFull() {
		return
	}
	p := Problem{Path: Join(path, f.Name), At: f.At, Unknown: true}
	names := Names(t, d.key)
	near, nested, at := Nearest(f.Name, names), findNestedField(t, d.key, f.Name), findNestedField(d.root, d.key, f.Name)
	if alias := fieldByAlias(t, d.key, f.Name); alias != "" && at != f.Name {
		nested = alias
	} else {
		near = cmp.Or(alias, near)
	}
	switch prefix := fmt.Sprintf("unknown field %q", Shorten(f.Name)); {
	case nested != "":
		p.Message = fmt.Sprintf("%s: did you mean %q?", prefix, nested)
		p.Meant = Join(path, nested)
	case at == f.Name:
		p.Message = fmt.Sprintf("%s, which belongs at the top level; known here: %s", prefix, enumerate(names))
		p.Meant = at
	case at != "":
		p.Message = fmt.Sprintf("%s: did you mean %q?", prefix, at)
		p.Meant = at
	case near != "":
		p.Message = fmt.Sprintf("%s: did you mean %q?", prefix, near)
		p.Meant = Join(path, near)
	default:
		p.Message = fmt.Sprintf("%s; known here: %s", prefix, enumerate(names))
	}
	d.problems = append(d.problems, p)
}

// fieldByAlias returns the field of the struct type t that other programs call name, or "". The struct tag
// "otherwise" lists such names in lower case.
func fieldByAlias(t reflect.Type, key, name string) string {
	for _, f := range reflect.VisibleFields(t) {
		if slices.Contains(strings.Split(f.Tag.Get("otherwise"), ","), strings.ToLower(name)) && name != "" {
			return tagName(f, key)
		}
	}
	return ""
}

// Names returns the names of the fields of the struct type t, in order. It includes the fields of
// embedded structs.
func Names(t reflect.Type, key string) []string {
	var names []string
	for _, f := range reflect.VisibleFields(t) {
		if name := tagName(f, key); name != "" {
			names = append(names, name)
		}
	}
	return names
}

func tagName(f reflect.StructField, key string) string {
	name, _, _ := strings.Cut(f.Tag.Get(key), ",")
	return name
}

// structField is a field that a struct type has.
type structField struct {
	number int // ordinal of the field in its type, from 0
	index  []int
	joined string // see Decode
	alone  bool   // see Decode
	list   bool   // it is a list
}

type typeAndKey struct {
	t   reflect.Type
	key string
}

var fieldCache sync.Map // maps typeAndKey to map[string]structField

// fieldsOf returns the fields of the struct type t by name, with those of embedded structs.
func fieldsOf(t reflect.Type, key string) map[string]structField {
	if all, ok := fieldCache.Load(typeAndKey{t, key}); ok {
		return all.(map[string]structField)
	}
	all := map[string]structField{}
	for _, f := range reflect.VisibleFields(t) {
		if name := tagName(f, key); name != "" {
			if _, ok := all[name]; !ok {
				all[name] = structField{number: len(all), index: f.Index, joined: f.Tag.Get("joined"),
					alone: f.Tag.Get("alone") != "", list: f.Type.Kind() == reflect.Slice}
			}
		}
	}
	fieldCache.Store(typeAndKey{t, key}, all)
	return all
}

// findNestedField returns the path of the least nested field called name in t or the structs inside it, or "" if there
// is none or more than one.
func findNestedField(t reflect.Type, key, name string) string {
	var found []string
	var search func(t reflect.Type, path string)
	search = func(t reflect.Type, path string) {
		for t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		if t.Kind() != reflect.Struct {
			return
		}
		for field := range t.Fields() {
			n := tagName(field, key)
			if n == "" {
				continue
			}
			if n == name {
				found = append(found, Join(path, n))
			}
			search(field.Type, Join(path, n))
		}
	}
	search(t, "")
	byDepth := func(a, b string) int { return strings.Count(a, ".") - strings.Count(b, ".") }
	slices.SortFunc(found, byDepth)
	if len(found) == 0 || len(found) > 1 && byDepth(found[0], found[1]) == 0 {
		return ""
	}
	return found[0]
}

// enumerate returns "a, b and c".
func enumerate(names []string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}
