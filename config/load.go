package config

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/perigee-sched/perigee/api/strict"
)

// DefaultServerFile is the path of the configuration file if none is given. Packages install it.
const DefaultServerFile = "/etc/perigee/perigee.yaml"

// legacyServerFile takes precedence if it exists, as in manual installations.
const legacyServerFile = "/etc/perigee.yaml"

// ServerFile returns the path for LoadServer: named, usually from a flag, or else PERIGEE_CONFIG, or else
// the default file that exists, or "".
func ServerFile(named string, environ []string) string {
	for _, entry := range environ {
		if path, ok := strings.CutPrefix(entry, "PERIGEE_CONFIG="); ok && named == "" {
			named = path
		}
	}
	if named != "" {
		return named
	}
	for _, path := range []string{legacyServerFile, DefaultServerFile} {
		if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
			return path
		}
	}
	return ""
}

// Origins records where values came from.
type Origins struct {
	// Of has the origin of each setting, by path: "default", "/etc/perigee.yaml:3", "environment PERIGEE_API_LISTEN",
	// "flag --api-listen".
	Of map[string]string
	// Warnings for the operator, one line each.
	Warnings []string
}

// LoadServer returns the validated configuration of a scheduler. Flags override the environment, which
// overrides the file, which overrides the defaults. An empty environment variable counts as unset.
//
// path is the configuration file, or "" for none; see ServerFile. environ has the form of os.Environ.
// flags may be nil, or must have been set up by AddServerFlags. If the configuration is invalid, the
// error is an *Error.
func LoadServer(path string, environ []string, flags *pflag.FlagSet) (*Server, Origins, error) {
	l := &loader{server: new(Server), origins: Origins{Of: map[string]string{}}, sources: map[string]string{}}
	for _, s := range settings {
		if problem := s.set(l.server, s.defaultValue()); problem != "" && s.defaultValue() != "" {
			panic("config: default of " + s.path + ": " + problem)
		}
		l.origins.Of[s.path] = "default"
	}
	if path != "" {
		if err := l.applyFile(path); err != nil {
			return nil, l.origins, err
		}
	}
	l.applyEnv(environ)
	l.applyFlags(flags)
	l.check()
	if len(l.problems) > 0 {
		return nil, l.origins, &Error{l.problems}
	}
	l.derive()
	return l.server, l.origins, nil
}

type loader struct {
	server   *Server
	origins  Origins
	sources  map[string]string // source line of each value in the file with secrets masked, by path
	problems []Problem
	invalid  []string // paths of values that could not be parsed
}

func (l *loader) applyFile(path string) error {
	data, err := readFile(path)
	if err != nil {
		return fmt.Errorf("read the configuration: %w", err)
	}
	f := newFile(path, data)
	trees, err := f.parse()
	switch {
	case err != nil:
		return err
	case len(trees) == 0:
		return nil
	case len(trees) > 1:
		return f.fail(trees[1].At, "a second document: a configuration must be a single one")
	}
	locations, problems := strict.Decode(trees[0], l.server, "yaml")
	for _, p := range strict.Limit(problems) {
		l.problems = append(l.problems, f.problem(p))
		l.invalid = append(l.invalid, p.Path)
	}
	for path, loc := range locations {
		if _, ok := l.origins.Of[path]; ok {
			l.origins.Of[path] = fmt.Sprintf("%s:%d", f.name, loc.Key.Line)
			l.sources[path] = f.excerpt(path, loc.Value)
		}
	}
	return nil
}

// applyEnv applies the environment variables of settings, and warns about unknown ones with the prefix
// PERIGEE_.
func (l *loader) applyEnv(environ []string) {
	vars := map[string]string{}
	for _, entry := range environ {
		if name, value, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "PERIGEE_") {
			vars[name] = value
		}
	}
	names := make([]string, len(settings))
	for i, s := range settings {
		names[i] = s.env()
		if vars[s.env()] != "" {
			l.override(s, vars[s.env()], "environment "+s.env())
		}
		delete(vars, s.env())
	}
	for _, name := range slices.Sorted(maps.Keys(vars)) {
		if isKnownNonSetting(name) {
			continue
		}
		hint := ""
		if near := strict.Nearest(name, names); near != "" {
			hint = ": did you mean " + near + "?"
		}
		l.origins.Warnings = append(l.origins.Warnings, fmt.Sprintf("environment %s is not a setting%s", name, hint))
	}
}

// isKnownNonSetting reports whether a PERIGEE_ variable has another purpose than a setting: the command line and the
// tests use some, and others are set for the task in which this scheduler runs.
func isKnownNonSetting(name string) bool {
	switch name {
	case "PERIGEE_API", "PERIGEE_CONFIG", "PERIGEE_TOKEN", "PERIGEE_TOKEN_FILE", "PERIGEE_CA", "PERIGEE_CONTEXT",
		"PERIGEE_JOB", "PERIGEE_INSTANCE", "PERIGEE_TASK", "PERIGEE_DEPLOY", "PERIGEE_HOST",
		"PERIGEE_ATTEMPT", "PERIGEE_RUN", "PERIGEE_CPUS", "PERIGEE_MEMORY_MIB", "PERIGEE_GPUS":
		return true
	}
	return strings.HasPrefix(name, "PERIGEE_TEST_")
}

func (l *loader) applyFlags(flags *pflag.FlagSet) {
	if flags == nil {
		return
	}
	for _, s := range settings {
		if f := flags.Lookup(s.flag()); f != nil && f.Changed {
			l.override(s, f.Value.String(), "flag --"+s.flag())
		}
	}
}

func (l *loader) override(s setting, text, origin string) {
	if problem := s.set(l.server, text); problem != "" {
		l.problems = append(l.problems, Problem{Where: origin, Path: s.path, Message: problem})
		l.invalid = append(l.invalid, s.path)
		return
	}
	l.origins.Of[s.path] = origin
	delete(l.sources, s.path)
}

func (l *loader) check() {
	for _, p := range l.server.validate() {
		if !slices.ContainsFunc(l.invalid, func(bad string) bool { return strict.Within(p.Path, bad) }) {
			p.Where, p.Source = l.origins.Of[p.Path], l.sources[p.Path]
			l.problems = append(l.problems, p)
		}
	}
	if !l.server.API.IsLoopback() && !l.server.Access.RequiresToken() {
		l.origins.Warnings = append(l.origins.Warnings, fmt.Sprintf(
			"api.listen is %s: everyone who reaches it may do everything, since access.mode is open",
			l.server.API.Listen))
	}
	if path := l.server.Announce.Path; path != "" && !strings.Contains(path, "{stage}") {
		l.origins.Warnings = append(l.origins.Warnings, fmt.Sprintf(
			"announce.path is %s: a team's services of the same name share a ServerSet in all stages; add {stage}",
			path))
	}
}
