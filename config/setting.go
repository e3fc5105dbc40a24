package config

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
)

// setting is one leaf field of Server.
type setting struct {
	path  string // such as mesos.failover_timeout
	field *reflect.StructField
	index []int // field index from Server, for FieldByIndex
}

func (s setting) env() string {
	return "PERIGEE_" + strings.ToUpper(strings.ReplaceAll(s.path, ".", "_"))
}

var toDashes = strings.NewReplacer(".", "-", "_", "-")

func (s setting) flag() string { return toDashes.Replace(s.path) }

func (s setting) defaultValue() string { return s.field.Tag.Get("default") }
func (s setting) help() string         { return s.field.Tag.Get("help") }
func (s setting) unset() string        { return s.field.Tag.Get("unset") }

// mask masks the secrets in a value.
func (s setting) mask(value string) string {
	switch tag := s.field.Tag.Get("secret"); {
	case tag == "" || value == "":
		return value
	case tag == "password":
		return secret.MaskText(value)
	}
	return secret.Hidden
}

// kind returns the name of a setting's type.
func (s setting) kind() string {
	switch s.field.Type {
	case reflect.TypeFor[api.Duration]():
		return "duration"
	case reflect.TypeFor[api.Bytes]():
		return "bytes"
	case reflect.TypeFor[Variables]():
		return "map"
	}
	switch s.field.Type.Kind() {
	case reflect.Bool:
		return "bool"
	case reflect.Int:
		return "int"
	case reflect.Float64:
		return "number"
	}
	return "string"
}

// valueIn returns the field for the setting in server.
func (s setting) valueIn(server *Server) reflect.Value {
	return reflect.ValueOf(server).Elem().FieldByIndex(s.index)
}

// format returns the setting's value in server, in the form that set accepts.
func (s setting) format(server *Server) string {
	return fmt.Sprint(s.valueIn(server).Interface())
}

// set parses text into server. It returns why text is invalid, or "".
func (s setting) set(server *Server, text string) (problem string) {
	value := &strict.Node{Kind: strict.String, Text: text, Plain: true}
	if s.kind() == "map" {
		var err error
		if value, err = strict.ParseJSON([]byte(cmp.Or(text, "{}"))); err != nil {
			return fmt.Sprintf(`must be a JSON object such as {"TZ":"Europe/Vienna"}: %v`, err)
		}
	}
	// Decoding into a struct with just this field applies Decode's checks and messages.
	wrapper := reflect.New(
		reflect.StructOf([]reflect.StructField{{Name: s.field.Name, Type: s.field.Type, Tag: `yaml:"value"`}}))
	_, problems := strict.Decode(&strict.Node{Kind: strict.Map, Fields: []strict.Field{{Name: "value", Value: value}}},
		wrapper.Interface(), "yaml")
	if len(problems) > 0 {
		inner := strings.TrimPrefix(strings.TrimPrefix(problems[0].Path, "value"), ".")
		return strings.TrimPrefix(inner+": "+problems[0].Message, ": ")
	}
	s.valueIn(server).Set(wrapper.Elem().Field(0))
	return ""
}

// settings lists all settings in the order of Server's fields.
var settings = leafSettings(reflect.TypeFor[Server](), "", nil)

func leafSettings(t reflect.Type, path string, index []int) []setting {
	var all []setting
	for f := range t.Fields() {
		p, at := strict.Join(path, f.Tag.Get("yaml")), append(index[:len(index):len(index)], f.Index...)
		if f.Type.Kind() == reflect.Struct {
			all = append(all, leafSettings(f.Type, p, at)...)
			continue
		}
		all = append(all, setting{path: p, field: &f, index: at})
	}
	return all
}

// AddServerFlags adds a flag for each setting, or only for those in the given sections, such as
// "journal".
func AddServerFlags(fs *pflag.FlagSet, sections ...string) {
	for _, s := range settings {
		if section, _, _ := strings.Cut(s.path, "."); len(sections) > 0 && !slices.Contains(sections, section) {
			continue
		}
		f := fs.VarPF(&flagValue{setting: s, text: s.defaultValue()}, s.flag(), "", flagUsage(s))
		if s.kind() == "bool" {
			f.NoOptDefVal = "true"
		}
	}
}

// flagUsage returns the first sentence or clause of the help text, for use with a flag.
func flagUsage(s setting) string {
	text, _, _ := strings.Cut(s.help(), ": ")
	text, _, _ = strings.Cut(text, "; ")
	text, _, _ = strings.Cut(text, ". ")
	return strings.TrimSuffix(text, ".")
}

// flagValue stores the text given to a flag until LoadServer parses it.
type flagValue struct {
	setting setting
	text    string
}

func (v *flagValue) String() string { return v.text }
func (v *flagValue) Type() string   { return v.setting.kind() }

func (v *flagValue) Set(text string) error {
	if problem := v.setting.set(new(Server), text); problem != "" {
		return errors.New(problem)
	}
	v.text = text
	return nil
}
