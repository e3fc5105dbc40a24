package compose

import (
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// variables has the values for interpolation, and records which were missing.
type variables struct {
	values map[string]string
	// private has the names of the secrets in all files with variables, by value. Other values may contain them.
	private map[string]string
	lengths []int           // of the keys of private, sorted
	unset   map[string]bool // true if a use had no default
	// public is the text of the Compose files. People commit these, but not their files with variables.
	public strings.Builder
}

func newVariables(values map[string]string, files []types.ConfigFile) *variables {
	v := &variables{values: map[string]string{}, private: map[string]string{}, unset: map[string]bool{}}
	maps.Copy(v.values, values)
	for _, f := range files {
		v.public.Write(f.Content)
	}
	v.remember(values)
	return v
}

// substitute interpolates a value of a Compose file.
func (v *variables) substitute(text string, lookup template.Mapping) (string, error) {
	return template.Substitute(text, func(name string) (string, bool) {
		value, ok := lookup(name)
		if !ok && name != "COMPOSE_PROJECT_NAME" {
			v.miss(name, text)
		}
		v.rememberValue(name, value) // an included project has variables of its own
		return value, ok
	})
}

func (v *variables) miss(name, text string) {
	hasDefault := slices.ContainsFunc([]string{":-", "-", ":+", "+"}, func(operator string) bool {
		return strings.Contains(text, "${"+name+operator)
	})
	v.unset[name] = v.unset[name] || !hasDefault
}

// blank returns the variables that were replaced with nothing.
func (v *variables) blank() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(v.unset)), func(name string) bool { return !v.unset[name] })
}

func (v *variables) report(j *migrate.Job, withheld []string) {
	for _, name := range slices.Sorted(maps.Keys(v.unset)) {
		switch {
		case slices.Contains(withheld, name):
			j.AddNote(migrate.Decide, "$"+name, "is set in your environment, which the import does not read: pass "+
				"`--env %s` to use that value", name)
		case v.unset[name]:
			j.AddNote(migrate.Decide, "$"+name, "is not set, and becomes empty: pass it with --env or --env-file")
		}
	}
}

// secretIn returns the name of a variable whose value is a secret that occurs in text, but not in the Compose files.
func (v *variables) secretIn(text string) string {
	for _, length := range v.lengths {
		for i := range len(text) - length + 1 {
			if name, ok := v.private[text[i:i+length]]; ok {
				return name
			}
		}
	}
	return ""
}

// commonValue matches values that occur in many texts by chance, such as that of TOKEN_MINUTES=30.
var commonValue = lazyregexp.New(`^(.{0,3}|\d{0,5}|(?i:true|false))$`)

func (v *variables) remember(values map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		v.rememberValue(name, values[name])
	}
}

func (v *variables) rememberValue(name, value string) {
	if v.private[value] != "" || commonValue().MatchString(value) || !v.isPrivate(name, value) {
		return
	}
	v.private[value] = name
	if i, found := slices.BinarySearch(v.lengths, len(value)); !found {
		v.lengths = slices.Insert(v.lengths, i, len(value))
	}
}

// isPrivate reports whether a variable looks like a secret, and has its value from outside the Compose files.
func (v *variables) isPrivate(name, value string) bool {
	return migrate.LooksSecret(name, value) && !strings.Contains(v.public.String(), value)
}
