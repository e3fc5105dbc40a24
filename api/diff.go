package api

import (
	"cmp"
	"encoding"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/internal/passwords"
)

// Diff returns the fields in which two specs differ, after filling in defaults in both. Fields are in the order of
// Spec, and map entries are sorted by key. A value that is not set is nil. If both specs have a struct, map or list of
// structs, Diff compares its elements (resources.memory, env.DB_URL, artifacts[0].uri); otherwise, and for lists of
// plain values, it returns the whole value. Secrets in values are masked.
func Diff(old, new Spec) []SpecChange { return DiffOf(CurrentDefaults, old, new) }

// DiffOf is like Diff, with the defaults of an edition.
func DiffOf(edition DefaultsEdition, old, new Spec) []SpecChange {
	return diffFilled(old.WithDefaultsOf(edition), new.WithDefaultsOf(edition))
}

func diffFilled(old, new Spec) []SpecChange {
	d := diff{mayRestart: old.Kind == KindService && new.Kind == KindService}
	d.compare("", reflect.ValueOf(old), reflect.ValueOf(new))
	return d.changes
}

// inPlaceFields lists the top-level fields of a service's spec that can change without replacing tasks. They are tagged
// restart:"no".
var inPlaceFields = func() (names []string) {
	for f := range reflect.TypeFor[Spec]().Fields() {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); f.Tag.Get("restart") == "no" {
			names = append(names, name)
		}
	}
	return names
}()

// ClearInPlace clears the fields that can change without replacing tasks.
func (s *Spec) ClearInPlace() {
	v := reflect.ValueOf(s).Elem()
	for i := range v.NumField() {
		if name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ","); slices.Contains(inPlaceFields, name) {
			v.Field(i).SetZero()
		}
	}
}

// diff collects changes.
type diff struct {
	mayRestart bool // whether a change may require replacing tasks
	changes    []SpecChange
}

func (d *diff) compare(path string, a, b reflect.Value) {
	switch kind := a.Kind(); {
	case reflect.DeepEqual(a.Interface(), b.Interface()):
	case kind == reflect.Pointer && !a.IsNil() && !b.IsNil():
		if a.Elem().Kind() == reflect.Struct {
			d.compare(path, a.Elem(), b.Elem())
		} else {
			d.addExplicit(path, a, b) // may be a 0 that differs from the default
		}
	case kind == reflect.Struct && !isText(a.Type()):
		d.compareFields(path, a, b)
	case kind == reflect.Map:
		d.compareMaps(path, a, b)
	case kind == reflect.Slice && a.Type().Elem().Kind() == reflect.Struct && a.Len() > 0 && b.Len() > 0:
		d.compareSlices(path, a, b)
	default:
		d.add(path, a, b)
	}
}

func (d *diff) compareFields(path string, a, b reflect.Value) {
	for i := range a.NumField() {
		d.compare(fieldPath(path, a.Type().Field(i)), a.Field(i), b.Field(i))
	}
}

// fieldPath returns the path of a field of the struct at path.
func fieldPath(path string, f reflect.StructField) string {
	if f.Anonymous {
		return path
	}
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return strict.Join(path, name)
}

func (d *diff) compareMaps(path string, a, b reflect.Value) {
	names := map[string]bool{}
	for _, m := range []reflect.Value{a, b} {
		for _, k := range m.MapKeys() {
			names[k.String()] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		at, x, y := strict.Join(path, name), a.MapIndex(reflect.ValueOf(name)), b.MapIndex(reflect.ValueOf(name))
		if x.IsValid() && y.IsValid() {
			d.compare(at, x, y)
		} else {
			d.addExplicit(at, x, y)
		}
	}
}

func (d *diff) compareSlices(path string, a, b reflect.Value) {
	for i := range max(a.Len(), b.Len()) {
		switch at := strict.Index(path, i); {
		case i >= a.Len():
			d.addExplicit(at, reflect.Value{}, b.Index(i))
		case i >= b.Len():
			d.addExplicit(at, a.Index(i), reflect.Value{})
		default:
			d.compare(at, a.Index(i), b.Index(i))
		}
	}
}

// add records a change of a field whose zero value means unset.
func (d *diff) add(path string, a, b reflect.Value) {
	c := SpecChange{Field: path, Restart: d.needsRestart(path)}
	if !a.IsZero() {
		c.Old = jsonValue(a)
	}
	if !b.IsZero() {
		c.New = jsonValue(b)
	}
	if c.Old == nil && c.New == nil {
		return // an empty list or map equals a missing one
	}
	d.changes = append(d.changes, c.withoutSecrets())
}

// addExplicit records a change whose values count even if they are zero.
func (d *diff) addExplicit(path string, a, b reflect.Value) {
	d.changes = append(d.changes,
		SpecChange{Field: path, Old: jsonValue(a), New: jsonValue(b), Restart: d.needsRestart(path)}.withoutSecrets())
}

var dottedVariable = lazyregexp.New(`\benv(?:_templates)?\["(.*)"\]$`)

// withoutSecrets masks secrets in the values, and sets Hidden if there were any.
func (c SpecChange) withoutSecrets() SpecChange {
	name := c.Field
	for part := range strings.FieldsFuncSeq(c.Field, func(r rune) bool { return r == '.' || r == '[' }) {
		if name = part; secret.IsSensitive(part) {
			break // parameters.password.default
		}
	}
	if m := dottedVariable().FindStringSubmatch(c.Field); m != nil && secret.IsSensitive(m[1]) {
		name = m[1]
	}
	before, after := secret.MaskJSON(name, maskFiles(c.Field, c.Old)), secret.MaskJSON(name, maskFiles(c.Field, c.New))
	name = strings.Trim(name, `"]`) // the end of env["db.pw"]
	before, after = passwords.MaskJSON(name, before), passwords.MaskJSON(name, after)
	c.Hidden = !reflect.DeepEqual(before, c.Old) || !reflect.DeepEqual(after, c.New)
	c.Old, c.New = before, after
	return c
}

func (d *diff) needsRestart(path string) bool {
	return d.mayRestart && !slices.ContainsFunc(inPlaceFields, func(p string) bool { return strict.Within(path, p) })
}

// jsonValue returns a value as decoded JSON, or nil if it is missing or empty.
func jsonValue(v reflect.Value) any {
	if !v.IsValid() || v.Kind() == reflect.Slice && v.Len() == 0 || v.Kind() == reflect.Map && v.Len() == 0 {
		return nil
	}
	b, err := json.Marshal(v.Interface())
	var out any
	if err := cmp.Or(err, json.Unmarshal(b, &out)); err != nil {
		return nil // a number that JSON cannot represent; Validate rejects it
	}
	return out
}

var textMarshaler = reflect.TypeFor[encoding.TextMarshaler]()

func isText(t reflect.Type) bool { return t.Implements(textMarshaler) }
