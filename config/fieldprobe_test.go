package config

// The reference of job files learns the limits and kinds of fields from Validate, so that it cannot disagree with it.

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

var (
	allKinds = []api.Kind{api.KindService, api.KindCron, api.KindBatch, api.KindWorkflow}

	rangeProblem = regexp.MustCompile(`it must be from (\S+) to ([^\s,:;]+)`)
	countProblem = regexp.MustCompile(`has \d+ \w+: at most (\d+) are allowed`)
	sizeProblem  = regexp.MustCompile(`bytes long: at most (\d+) are allowed`)
)

// probeKinds returns a sentence about the kinds of jobs that accept a top-level field, or "" if services, cron jobs and
// batch jobs do, and workflows leave it to their tasks. That is the usual case.
func probeKinds(f documentedField) string {
	if f.path != f.topLevelName() || f.required {
		return ""
	}
	var kinds []string
	for _, kind := range allKinds {
		if !strings.Contains(problemsWithSize(kind, f.path, 1), "does not apply") {
			kinds = append(kinds, string(kind))
		}
	}
	if slices.Equal(kinds, []string{"service", "cron", "batch"}) {
		return ""
	}
	return " Kinds: " + strings.Join(kinds, ", ") + "."
}

// probeLimit returns a sentence with a field's range, maximum number of entries or maximum length, or "".
func probeLimit(t *testing.T, f documentedField) string {
	problemsAt := func(size int) (messages string) {
		for _, kind := range allKinds {
			messages += problemsWithSize(kind, f.path, size)
		}
		return messages
	}
	excess := api.MaxItems + 1
	if f.typeName() == "string" {
		excess = api.MaxSpec + 1
	}
	problems := problemsAt(excess)
	if m := rangeProblem.FindStringSubmatch(problems); m != nil {
		if m[1] == "1ms" { // such durations may also be 0
			return fmt.Sprintf(" Up to %s.", m[2])
		}
		return fmt.Sprintf(" From %s to %s.", m[1], m[2])
	}
	if m := countProblem.FindStringSubmatch(problems); m != nil {
		return fmt.Sprintf(" Up to %s entries.", m[1])
	}
	if m := sizeProblem.FindStringSubmatch(problems); m != nil {
		size, err := strconv.Atoi(m[1])
		require.NoError(t, err)
		if problemsAt(size) == "" { // otherwise, a pattern may allow less
			return fmt.Sprintf(" Up to %s.", api.Bytes(size))
		}
	}
	require.NotContains(t, bounds, f.path, "the range is in none of these problems: %s", problems)
	require.NotContains(t, maxEntries, f.path, "the limit is in none of these problems: %s", problems)
	return ""
}

// problemsWithSize returns the messages about a field with n entries or bytes, or with a number that is far too large.
func problemsWithSize(kind api.Kind, path string, n int) string {
	spec := api.Spec{Job: "a/b/c", Kind: kind}
	if kind != api.KindWorkflow {
		spec.Image = "x"
	}
	location := strings.NewReplacer("[]", "[0]", "*", "x").Replace(path)
	setExcess(reflect.ValueOf(&spec).Elem(), strings.Split(strings.ReplaceAll(path, "[]", ".*"), "."), n)
	addPrerequisites(&spec, path)
	messages := ""
	for _, p := range spec.Validate() {
		if p.Location == location {
			messages += p.Message + "\n"
		}
	}
	return messages
}

// addPrerequisites sets the fields without which Validate does not look at the field at path.
func addPrerequisites(s *api.Spec, path string) {
	switch {
	case strings.HasPrefix(path, "update.steps"):
		s.Update.Strategy = api.StrategyCanary
	case path == "update.keep":
		s.Update.Strategy = api.StrategyBlueGreen
	case path == "volumes[].size":
		s.Volumes[0].Name = "x"
	}
	if s.Ready != nil && s.Ready.Check() == nil {
		s.Ready.TCP = &api.TCPCheck{}
	}
}

// setExcess sets the field at path, in which * stands for an entry of a list or map.
func setExcess(v reflect.Value, path []string, n int) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		setExcess(v.Elem(), path, n)
	case reflect.Struct:
		for i := range v.NumField() {
			if len(path) > 0 && strings.HasPrefix(v.Type().Field(i).Tag.Get("json")+",", path[0]+",") {
				setExcess(v.Field(i), path[1:], n)
			}
		}
	case reflect.Slice:
		if len(path) == 0 {
			v.Set(reflect.MakeSlice(v.Type(), n, n))
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setExcess(v.Index(0), path[1:], n)
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		entry := reflect.New(v.Type().Elem()).Elem()
		if len(path) > 0 {
			setExcess(entry, path[1:], n)
			v.SetMapIndex(reflect.ValueOf("x"), entry)
			return
		}
		for i := range n {
			v.SetMapIndex(reflect.ValueOf(fmt.Sprint("x", i)), entry)
		}
	case reflect.String:
		v.SetString(strings.Repeat("x", n))
	case reflect.Float64:
		v.SetFloat(1 << 62)
	case reflect.Bool:
		v.SetBool(true)
	default:
		v.SetInt(1 << 62)
	}
}
