package api

import (
	"reflect"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
)

// masks maps each value of the struct tag mask to its masking function. Every free-text field of a spec must have the
// tag. name is the key of the nearest map, such as the name of a variable or a file.
var masks = map[string]func(name, text string) string{
	"none":  func(_, text string) string { return text },
	"all":   func(_, _ string) string { return secret.Hidden },
	"text":  func(_, text string) string { return secret.MaskText(text) },
	"url":   func(_, text string) string { return secret.MaskURL(text) },
	"value": secret.MaskValue,
	"file":  secret.MaskFile,
}

// maskJSON is the mask of a field with decoded JSON.
const maskJSON = "json"

// WithoutSecrets returns the spec with secrets masked, for users who may not deploy the job. Validate rejects every
// value that it changes, so the result cannot be deployed by mistake.
func (s Spec) WithoutSecrets() Spec {
	rewriteText(reflect.ValueOf(&s).Elem(), "none", "", func(tag, name string, value any) any {
		if tag == maskJSON {
			return markJSON(value, secret.MaskJSON("", value))
		}
		text, _ := value.(string)
		if masks[tag] == nil || isMarked(text) {
			return text
		}
		masked := masks[tag](name, text)
		if masked == text || isMasked(tag, name, masked) {
			return masked
		}
		return masked + secret.Marker
	})
	return s
}

// WithoutFileContents returns the spec with its files masked entirely, for users who may not read the job's sandboxes.
// Validate rejects such files.
func (s Spec) WithoutFileContents() Spec {
	rewriteText(reflect.ValueOf(&s).Elem(), "none", "", func(tag, _ string, value any) any {
		switch tag {
		case "file":
			return secret.Hidden + secret.Marker
		case "all":
			return secret.Hidden
		}
		return value
	})
	return s
}

// isMasked reports whether a field's text comes from a masked spec. In commands and files, *** alone proves nothing.
func isMasked(tag, name, text string) bool {
	return isMarked(text) || tag == "all" && text == secret.Hidden ||
		(tag == "value" || tag == "url") && secret.IsMasked(name, text)
}

func isMarked(text string) bool {
	return strings.Contains(text, secret.Marker) && strings.Contains(text, secret.Hidden)
}

// markJSON appends the marker to the strings in masked that differ from the original, in place.
func markJSON(original, masked any) any {
	switch v := masked.(type) {
	case string:
		if original != masked {
			return v + secret.Marker
		}
	case []any:
		for i, item := range original.([]any) {
			v[i] = markJSON(item, v[i])
		}
	case map[string]any:
		for key, item := range original.(map[string]any) {
			v[key] = markJSON(item, v[key])
		}
	}
	return masked
}

// rewriteText replaces the strings and decoded JSON in v, which must be settable. It copies whatever v shares with
// other values.
func rewriteText(v reflect.Value, tag, name string, replace func(tag, name string, value any) any) {
	if v.IsZero() {
		return
	}
	rewritten := func(v reflect.Value, name string) reflect.Value {
		c := reflect.New(v.Type()).Elem()
		c.Set(v)
		rewriteText(c, tag, name, replace)
		return c
	}
	switch kind := v.Kind(); {
	case tag == maskJSON:
		v.Set(reflect.ValueOf(replace(tag, name, v.Interface())))
	case kind == reflect.String:
		v.SetString(replace(tag, name, v.String()).(string))
	case kind == reflect.Struct:
		for i := range v.NumField() {
			rewriteText(v.Field(i), v.Type().Field(i).Tag.Get("mask"), name, replace)
		}
	case kind == reflect.Pointer:
		v.Set(rewritten(v.Elem(), name).Addr())
	case kind == reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		for i := range v.Len() {
			rewriteText(v.Index(i), tag, name, replace)
		}
	case kind == reflect.Map:
		copied := reflect.MakeMapWithSize(v.Type(), v.Len())
		for key, value := range v.Seq2() {
			copied.SetMapIndex(key, rewritten(value, key.String()))
		}
		v.Set(copied)
	}
}

// checkMasks rejects the values that were copied from a masked spec, unless they already have a problem.
func (p *problems) checkMasks(s Spec) {
	paths := maskedPaths(reflect.ValueOf(s), "", "none", "")
	slices.Sort(paths)
	for _, path := range paths {
		if !p.isFull() && !slices.ContainsFunc(*p, func(f ProblemField) bool { return f.Location == path }) {
			p.addMasked(path)
		}
	}
}

func maskedPaths(v reflect.Value, path, tag, name string) (paths []string) {
	switch v.Kind() {
	case reflect.String:
		if isMasked(tag, name, v.String()) {
			return []string{path}
		}
	case reflect.Pointer, reflect.Interface:
		return maskedPaths(v.Elem(), path, tag, name)
	case reflect.Struct:
		for i := range v.NumField() {
			if !v.Field(i).IsZero() {
				f := v.Type().Field(i)
				paths = append(paths, maskedPaths(v.Field(i), fieldPath(path, f), f.Tag.Get("mask"), name)...)
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			paths = append(paths, maskedPaths(v.Index(i), strict.Index(path, i), tag, name)...)
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			paths = append(paths, maskedPaths(value, strict.Join(path, key.String()), tag, key.String())...)
		}
	}
	return paths
}

// checkUnmasked rejects a masked variable or argument, even without the marker, which runs omit.
func (p *problems) checkUnmasked(path, name, value string) {
	if secret.IsMasked(name, value) {
		p.addMasked(path)
	}
}

func (p *problems) addMasked(path string) {
	p.add(path, nil, "has %s in place of a secret, as for people who may not deploy the job: "+
		"write the original, or read the spec as a deployer", secret.Hidden)
}
