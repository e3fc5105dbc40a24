package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

const (
	// Bytes of a value in a spec; a run may get up to MaxValues, which a workflow task may write.
	maxParameterBytes = 4096
	maxParameters     = 100 // in a spec, and so in a run
)

// Check returns value in the canonical form of p's type ("007" is the int 7, "T" the bool true), or an
// error that says what p allows.
func (p Parameter) Check(name, value string) (string, error) {
	v, err := p.normalize(value)
	if err != nil {
		return "", fmt.Errorf("parameter %s: %w", name, err)
	}
	return v, nil
}

func (p Parameter) normalize(value string) (string, error) {
	v, err := p.parseValue(value)
	if err != nil || p.allows(v) {
		return v, err
	}
	return "", fmt.Errorf("%q is not allowed: it must be %s%s",
		strict.Shorten(value), someOf(p.Values), didYouMean(value, p.Values))
}

// allows reports whether p.Values permits a value in canonical form.
func (p Parameter) allows(canonical string) bool {
	if len(p.Values) == 0 || slices.Contains(p.Values, canonical) {
		return true
	}
	if p.Type == "" || p.Type == ParameterString {
		return false // a string has only one form
	}
	return slices.ContainsFunc(p.Values, func(allowed string) bool {
		v, err := p.parseValue(allowed)
		return err == nil && v == canonical
	})
}

// someOf is orList for a message of limited length: a parameter may allow 1,000 values of 4 KiB.
func someOf(values []string) string {
	const maxBytes = 500
	size := 0
	for i, v := range values {
		if size += len(v) + len(", "); size <= maxBytes {
			continue
		}
		if i == 0 {
			return "one of the values that the job file lists"
		}
		return orList(append(values[:i:i], fmt.Sprintf("one of %d more", len(values)-i)))
	}
	return orList(values)
}

// parseValue checks value against p's type and returns its canonical form.
func (p Parameter) parseValue(value string) (string, error) {
	var text problems
	if !text.checkText("", value, MaxValues) {
		return "", errors.New(text[0].Message)
	}
	switch p.Type {
	case ParameterInt:
		i, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return "", fmt.Errorf("%q is not an int: it must be a whole number of at most 64 bits",
				strict.Shorten(value))
		}
		return strconv.FormatInt(i, 10), nil
	case ParameterFloat:
		f, err := strconv.ParseFloat(value, 64)
		if err != nil || math.IsInf(f, 0) || math.IsNaN(f) {
			return "", fmt.Errorf("%q is not a float: it must be a number such as 0.5", strict.Shorten(value))
		}
		b, err := json.Marshal(f) // avoids exponents where a person would not write one
		return string(b), err
	case ParameterBool:
		b, err := strconv.ParseBool(value)
		if err != nil {
			return "", fmt.Errorf("%q is not a bool: it must be true or false", strict.Shorten(value))
		}
		return strconv.FormatBool(b), nil
	}
	return value, nil
}

// BindParameters returns the parameters for a run with the given values: checked, normalized and with
// defaults filled in. Locations of problems have the form "parameters.NAME".
func (s Spec) BindParameters(given map[string]string) (map[string]string, []ProblemField) {
	var p problems
	declared := slices.Sorted(maps.Keys(s.Parameters))
	bound := make(map[string]string, len(declared))
	for _, name := range slices.Sorted(maps.Keys(given))[:p.checkCount("parameters", len(given), maxParameters)] {
		at := strict.Join("parameters", name)
		parameter, known := s.Parameters[name]
		switch v, err := parameter.normalize(given[name]); {
		case !known && len(declared) == 0:
			p.add(at, given[name], "is not known: %s has no parameters", s.Job)
		case !known:
			p.add(at, given[name], "is not known: %s has %s%s", s.Job, andList(declared), didYouMean(name, declared))
		case err != nil:
			p.add(at, given[name], "%v", err)
		default:
			bound[name] = v
		}
	}
	for _, name := range declared {
		if _, ok := given[name]; !ok {
			s.Parameters[name].bindDefault(name, bound, &p)
		}
	}
	if len(p) > 0 {
		return nil, p
	}
	return bound, nil
}

func (p Parameter) bindDefault(name string, bound map[string]string, found *problems) {
	at := strict.Join("parameters", name)
	if p.Default == nil {
		description := ""
		if p.Description != "" {
			description = " (" + p.Description + ")"
		}
		found.add(at, nil, "is missing, and has no default%s", description)
		return
	}
	v, err := p.normalize(*p.Default)
	if err != nil {
		found.add(at, *p.Default, "its default is not valid: %v", err)
	}
	bound[name] = v
}

var parameterName = lazyregexp.New(`^[a-z][a-z0-9_-]{0,62}$`)

func (p *problems) checkParameters(s Spec) {
	names := slices.Sorted(maps.Keys(s.Parameters))[:p.checkCount("parameters", len(s.Parameters), maxParameters)]
	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = strict.Join("parameters", name)
		if !parameterName().MatchString(name) {
			p.add(paths[i], name, "%q is not a parameter name: it must be a lower-case letter, "+
				"then up to 62 lower-case letters, digits, - and _", strict.Shorten(name))
		}
		switch {
		case s.Parameters[name].Default != nil:
		case s.Kind == KindCron:
			p.add(paths[i]+".default", nil,
				"is missing: a cron's parameters need a default, since scheduled runs have no other value")
		case s.Kind == KindCron || s.Kind == KindWorkflow && s.Schedule != nil:
			p.add(paths[i]+".default", nil, "is missing: the parameters of a job with a schedule need a default, "+
				"since scheduled runs have no other value")
		}
		p.checkParameter(paths[i], s.Parameters[name])
	}
	p.checkEnvCollisions(paths, names, "PARAM_")
}

func (p *problems) checkParameter(at string, parameter Parameter) {
	p.checkEnum(at+".type", string(parameter.Type), "string", "int", "float", "bool")
	valid := true
	for i, v := range parameter.Values[:p.checkCount(at+".values", len(parameter.Values), 1000)] {
		if !p.checkText(strict.Index(at+".values", i), v, maxParameterBytes) {
			valid = false
		} else if _, err := parameter.parseValue(v); err != nil {
			p.add(strict.Index(at+".values", i), v, "%v", err)
			valid = false
		}
	}
	if parameter.Default != nil && valid && p.checkText(at+".default", *parameter.Default, maxParameterBytes) {
		if _, err := parameter.normalize(*parameter.Default); err != nil {
			p.add(at+".default", *parameter.Default, "%v", err)
		}
	}
	p.checkText(at+".description", parameter.Description, 1024)
}
