package config

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// overrides are the values of variables from --set and --set-file. They are used verbatim: ${…} in them
// is not expanded.
type overrides struct {
	byName map[string]override
	names  []string // in the order given
}

type override struct {
	node     *strict.Node
	flag     string // the option that set it, if not from a file
	origin   string // shown to users
	dir      string // base directory for relative paths
	location Problem
	isStored bool // see Stored
}

func (g *overrides) put(name string, v override) {
	if g.byName == nil {
		g.byName = map[string]override{}
	}
	if _, ok := g.byName[name]; !ok {
		g.names = append(g.names, name)
	}
	g.byName[name] = v
}

// readValues reads the values in SetFiles and Set.
func (s *session) readValues() {
	for _, path := range s.opts.SetFiles {
		s.readValuesFile(path)
	}
	for _, text := range s.opts.Set {
		name, value, ok := strings.Cut(text, "=")
		flag := "--set " + strict.Shorten(text)
		switch {
		case !ok || name == "":
			s.add(Problem{Where: flag, Message: "wants NAME=VALUE"})
		case len(value) > api.MaxSpec:
			s.add(Problem{
				Where:   "--set " + strict.Shorten(name),
				Message: fmt.Sprintf("is %d bytes long: at most %d are allowed", len(value), api.MaxSpec),
			})
		default:
			s.overrides.put(name, override{flag: flag, origin: "--set", dir: ".", location: Problem{Where: flag},
				node: &strict.Node{Kind: strict.String, Plain: true, Text: value}})
		}
	}
}

// readValuesFile reads a file of values.
func (s *session) readValuesFile(path string) {
	data, err := readFile(path)
	if err != nil {
		s.add(readError(path, err).Problems...)
		return
	}
	f := newFile(path, data)
	s.files[f.name] = f
	trees, err := s.parse(f)
	if err != nil {
		s.add(err.(*Error).Problems...)
		return
	}
	switch {
	case len(trees) == 0:
		return
	case len(trees) > 1:
		s.fail(trees[1].At, "", "has a second document: a file of values must be a single one")
		return
	case trees[0].Kind != strict.Map:
		s.fail(trees[0].At, "", "wants a map of variables and their values, not %s", trees[0].Describe())
		return
	}
	c := &shapeChecker{file: f}
	c.checkDuplicateKeys(trees[0], "")
	s.add(c.problems...)
	for _, v := range trees[0].Fields {
		if !v.Value.Scalar() && v.Value.Kind != strict.List {
			s.fail(v.Value.At, v.Name, "wants a value or a list, not %s", v.Value.Describe())
			continue
		}
		s.overrides.put(v.Name,
			override{node: v.Value, origin: fmt.Sprintf("%s:%d", path, v.At.Line), dir: filepath.Dir(path),
				location: s.problem(strict.Problem{At: v.At})})
	}
}

// checkUnknownValues reports values for variables that no job has.
func (s *session) checkUnknownValues() {
	names := slices.Sorted(maps.Keys(s.knownVars))
	names = slices.DeleteFunc(names, func(n string) bool { return slices.Contains(builtIns, n) })
	for _, name := range s.overrides.names {
		p := s.overrides.byName[name].location
		switch {
		case slices.Contains(names, name):
			continue
		case slices.Contains(builtIns, name):
			p.Message = fmt.Sprintf("%s is derived from job, and cannot be set", name)
			if name == "stage" {
				p.Message = "stage is chosen with --stage"
			}
		case len(names) == 0:
			p.Message = fmt.Sprintf("there is no variable %q: none is declared", strict.Shorten(name))
		default:
			p.Message = fmt.Sprintf("there is no variable %q%s", strict.Shorten(name), formatChoices(name, names))
		}
		s.add(p)
	}
}
