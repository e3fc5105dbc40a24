package compose

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/migrate"
)

// variables has the values for interpolation, and records which were missing.
type variables struct {
	values map[string]string
	// private has the names of the secrets in all files with variables, by value. Other values may contain them.
	private map[string]string
	unset   map[string]bool // true if a use had no default
	// public is the text of the Compose files. People commit these, but not their files with variables.
	public string
}

func newVariables(values map[string]string, files []types.ConfigFile) *variables {
	v := &variables{values: map[string]string{}, private: map[string]string{}, unset: map[string]bool{}}
	maps.Copy(v.values, values)
	for _, f := range files {
		v.public += string(f.Content)
	}
	v.remember(values)
	return v
}

// readFiles adds the variables of files, or else of the project's .env. Earlier values take precedence.
func (v *variables) readFiles(dir string, names []string) error {
	if info, err := os.Stat(filepath.Join(dir, ".env")); len(names) == 0 && err == nil && !info.IsDir() {
		names = []string{filepath.Join(dir, ".env")}
	}
	values := map[string]string{}
	for _, name := range names {
		if err := v.readFile(types.EnvFile{Path: name}, values); err != nil {
			return err
		}
	}
	maps.Copy(values, v.values)
	v.values = values
	return nil
}

// readFile adds the variables of a file to into. Their values may refer to those that are there already.
func (v *variables) readFile(file types.EnvFile, into map[string]string) error {
	text, err := readText(file.Path)
	if err != nil {
		return err
	}
	defer v.remember(into)
	if file.Format == "raw" {
		for line := range strings.Lines(string(text)) {
			line = strings.TrimLeft(strings.TrimRight(line, "\r\n"), " \t")
			if name, value, ok := strings.Cut(line, "="); ok && !strings.HasPrefix(line, "#") {
				into[name] = value
			} else if value, ok := v.values[line]; ok {
				into[line] = value
			}
		}
		return nil
	}
	var missing []string
	values, err := dotenv.ParseWithLookup(bytes.NewReader(text), func(name string) (string, bool) {
		for _, known := range []map[string]string{v.values, into} {
			if value, ok := known[name]; ok {
				return value, true
			}
		}
		missing = append(missing, name)
		return "", false
	})
	if err != nil { // it may quote the rest of the file, so keep only the line number
		line, _, _ := strings.Cut(err.Error(), ":")
		if !strings.HasPrefix(line, "line ") {
			line = "a value"
		}
		return fmt.Errorf("%s: %s is invalid: write NAME=VALUE, close all quotes, and set the variables that it "+
			"requires", file.Path, line)
	}
	for _, name := range missing {
		if _, ok := values[name]; !ok {
			v.miss(name, string(text))
		}
	}
	maps.Copy(into, values)
	return nil
}

// substitute interpolates a value of a Compose file.
func (v *variables) substitute(text string, lookup template.Mapping) (string, error) {
	return template.Substitute(text, func(name string) (string, bool) {
		value, ok := lookup(name)
		if !ok && name != "COMPOSE_PROJECT_NAME" {
			v.miss(name, text)
		}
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
	for _, value := range slices.Sorted(maps.Keys(v.private)) {
		if strings.Contains(text, value) {
			return v.private[value]
		}
	}
	return ""
}

// commonValue matches values that occur in many texts by chance, such as that of TOKEN_MINUTES=30.
var commonValue = regexp.MustCompile(`^(.{0,3}|\d{0,5}|(?i:true|false))$`)

func (v *variables) remember(values map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if value := values[name]; v.isPrivate(name, value) && !commonValue.MatchString(value) {
			v.private[value] = name
		}
	}
}

// isPrivate reports whether a variable looks like a secret, and has its value from outside the Compose files.
func (v *variables) isPrivate(name, value string) bool {
	return looksSecret(name, value) && !strings.Contains(v.public, value)
}

func looksSecret(name, value string) bool {
	return value != "" && secret.MaskValue(name, value) != value
}
