package compose

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// The formats of files with variables.
const (
	textFormat = "text" // compose-go's default format, in any encoding that decodeText reads
	rawFormat  = "raw"  // Docker's format without quotes and variables, which compose-go leaves to its callers
)

func init() {
	dotenv.RegisterFormat(textFormat, parseText)
	dotenv.RegisterFormat(rawFormat, parseRaw)
}

func parseText(r io.Reader, name string, into map[string]string, lookup func(string) (string, bool)) error {
	text, err := decodeText(r, name)
	if err != nil {
		return err
	}
	return withoutValues(dotenv.ParseWithFormat(bytes.NewReader(text), name, into, lookup, dotenv.DotEnv))
}

func parseRaw(r io.Reader, name string, into map[string]string, lookup func(string) (string, bool)) error {
	text, err := decodeText(r, name)
	for line := range strings.SplitSeq(string(text), "\n") {
		line = strings.TrimLeft(line, " \t")
		if name, value, ok := strings.Cut(line, "="); ok && !strings.HasPrefix(line, "#") {
			into[name] = value
		} else if value, ok := lookup(line); ok {
			into[line] = value
		}
	}
	return err
}

var envFileError = lazyregexp.New(`^failed to read (.*?): (line \d+)?`)

// withoutValues rewrites compose-go's error for a file with variables, which may quote a password.
func withoutValues(err error) error {
	match := envFileError().FindStringSubmatch(fmt.Sprint(err))
	if match == nil {
		return err
	}
	if match[2] == "" {
		match[2] = "a value"
	}
	return fmt.Errorf("%s: %s is invalid: write NAME=VALUE, close all quotes, and set the variables that it requires",
		match[1], match[2])
}

// readFiles adds the variables of files, or else of the project's .env. Those of --env take precedence.
func (v *variables) readFiles(dir string, names []string) error {
	if info, err := os.Stat(filepath.Join(dir, ".env")); len(names) == 0 && err == nil && !info.IsDir() {
		names = []string{filepath.Join(dir, ".env")}
	}
	values := map[string]string{}
	for _, name := range names {
		if err := v.readFile(name, values); err != nil {
			return err
		}
	}
	maps.Copy(values, v.values)
	v.values = values
	return nil
}

// readFile adds the variables of a file to into, and records its secrets and the variables that it lacks.
func (v *variables) readFile(name string, into map[string]string) error {
	text, err := readText(name)
	if err != nil {
		return err
	}
	err = parseText(bytes.NewReader(text), name, into, func(variable string) (string, bool) {
		value, ok := v.values[variable]
		if _, isEarlier := into[variable]; !ok && !isEarlier {
			v.miss(variable, string(text))
		}
		return value, ok
	})
	v.remember(into)
	return err
}

// resolveEnvironments has compose-go merge the env_file of each service into its environment.
func (p *project) resolveEnvironments(services []*service) error {
	// compose-go resolves only the services of a project, so jobs have to pass for such.
	all := &types.Project{Environment: p.variables.values, Services: types.Services{}}
	for i, s := range services {
		var c types.ServiceConfig
		c.Environment, c.EnvFiles = s.config.Environment, s.existingEnvFiles()
		if err := p.variables.inspect(c); err != nil {
			return fmt.Errorf("%s: %w", s.From, err)
		}
		all.Services[strconv.Itoa(i)] = c
	}
	all, err := all.WithServicesEnvironmentResolved(true)
	if err != nil {
		return err
	}
	for i, s := range services {
		s.config.Environment = all.Services[strconv.Itoa(i)].Environment
		p.variables.remember(s.config.Environment.ToMapping())
	}
	return nil
}

// inspect records what the report needs from a service's env_file, which compose-go does not reveal: the variables
// that are not set, and the secrets that are only parts of other values.
func (v *variables) inspect(c types.ServiceConfig) error {
	values := c.Environment.ToMapping()
	for _, file := range c.EnvFiles {
		if file.Format != textFormat {
			continue
		}
		if err := v.readFile(file.Path, values); err != nil {
			return err
		}
	}
	return nil
}

// existingEnvFiles returns the files of env_file, and adds a note for each missing one, at which Compose would stop.
func (s *service) existingEnvFiles() []types.EnvFile {
	files := slices.DeleteFunc(slices.Clone(s.config.EnvFiles), func(file types.EnvFile) bool {
		_, err := os.Stat(file.Path)
		isMissing := errors.Is(err, fs.ErrNotExist)
		if isMissing && bool(file.Required) {
			s.AddNote(migrate.Missing, "env_file", "%s does not exist, so the job lacks its variables: create it, and "+
				"import again", s.project.relative(file.Path))
		} else if isMissing {
			s.AddNote(migrate.Ignored, "env_file", "%s is optional, and does not exist", s.project.relative(file.Path))
		}
		return isMissing
	})
	for i := range files {
		if files[i].Format == "" {
			files[i].Format = textFormat
		}
	}
	return files
}
