package compose

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/migrate"
)

// Options control an import.
type Options struct {
	Scope    string   // team/stage of all jobs
	Domain   string   // the schedulers' dns.domain
	Files    []string // later ones override earlier ones; paths in all are relative to the first
	Profiles []string
	EnvFiles []string          // variables for interpolation; by default the .env beside the first file
	Env      map[string]string // variables that take precedence over those of EnvFiles
	// Withheld names the variables of the user's environment, which Compose would have read. The report mentions those
	// that the files use.
	Withheld []string
	// MesosCompose selects mesos-compose's format even if the file has none of its extensions.
	MesosCompose bool
}

// ProjectLabel is the label of a job that has the name of its Compose project.
const ProjectLabel = "compose.project"

// FormatSubject is the subject of the note which says that a file is read as one of mesos-compose, and why.
const FormatSubject = "format"

// project is a set of Compose files, merged and interpolated.
type project struct {
	*types.Project
	options   Options
	variables *variables
	// fields has the project in Compose's long syntax, including the fields that Project lacks.
	fields map[string]any
	// shared collects the notes that apply to all jobs.
	shared migrate.Job
	quoted map[string][]unquoted  // the values that Compose would have changed, by service
	bases  map[string]string      // the service that each one extends
	mounts map[string]*mountUsers // by the source of a volume
}

// Import returns a job for each service in the order in which to deploy them, and the name of the format.
func Import(ctx context.Context, o Options) (jobs []*migrate.Job, from string, err error) {
	files := make([]types.ConfigFile, len(o.Files))
	for i, name := range o.Files {
		files[i].Content, err = readText(name)
		if err != nil {
			return nil, "", err
		}
		if err := config.CheckYAML(name, files[i].Content); err != nil {
			return nil, "", err
		}
		files[i].Filename = name
	}
	dir, err := filepath.Abs(filepath.Dir(o.Files[0]))
	if err != nil {
		return nil, "", err
	}
	p := &project{options: o, variables: newVariables(o.Env, files)}
	if extension := findExtension(files[0].Content); extension != "" || o.MesosCompose {
		if !o.MesosCompose {
			p.reportFormat(extension)
		}
		if jobs, err = p.importMesosCompose(files); err != nil && extension != "" {
			err = fmt.Errorf("%w\nThe file is read as one of mesos-compose, because of its %s", err, extension)
		}
		return jobs, "mesos-compose", err
	}
	if err := p.load(ctx, dir, files); err != nil {
		if unset := p.variables.blank(); len(unset) > 0 {
			err = fmt.Errorf("%w\nThese variables are not set: %s. Pass them with --env or --env-file", err,
				strings.Join(unset, ", "))
		}
		return nil, "", err
	}
	jobs, err = p.translate()
	return jobs, "Compose", err
}

// maxFile is the maximum size of a Compose file or a file with variables, in bytes.
const maxFile = 16 << 20

// readText returns a file as decodeText does.
func readText(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return decodeText(f, name)
}

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// decodeText returns the content of a file as UTF-8 without a byte order mark, and with LF at the ends of lines.
func decodeText(r io.Reader, name string) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxFile+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: name a file", err)
	case len(data) > maxFile:
		return nil, fmt.Errorf("%s is larger than %d MiB: check that it is the right file", name, maxFile>>20)
	}
	if data, err = strict.ToUTF8(data); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return []byte(lineEnds.Replace(string(data))), nil // never nil, for which compose-go would read the file again
}

func (p *project) load(ctx context.Context, dir string, files []types.ConfigFile) error {
	logrus.SetOutput(io.Discard) // compose-go logs warnings; the report has those that matter
	if err := p.variables.readFiles(dir, p.options.EnvFiles); err != nil {
		return err
	}
	for i, f := range files {
		var refs references
		files[i].Content, refs = p.keepText(f.Filename, f.Content)
		if err := p.checkReferences(dir, refs, map[string]bool{}); err != nil {
			return err
		}
	}
	values := p.variables.values
	profiles := p.options.Profiles
	if len(profiles) == 0 {
		profiles = strict.Split(values["COMPOSE_PROFILES"])
	}
	var options *loader.Options
	details := types.ConfigDetails{WorkingDir: dir, ConfigFiles: files, Environment: values}
	model, err := loader.LoadModelWithContext(ctx, details, func(o *loader.Options) {
		name := values["COMPOSE_PROJECT_NAME"]
		o.SetProjectName(cmp.Or(name, loader.NormalizeProjectName(filepath.Base(dir)), "default"), name != "")
		o.Interpolate.Substitute = p.variables.substitute
		o.Profiles, o.SkipResolveEnvironment, options = profiles, true, o
	})
	if err != nil {
		if problem, ok := strings.CutSuffix(err.Error(), " false schema"); ok { // JSON Schema's term
			return fmt.Errorf("%s is not a field of Compose: check its spelling and indentation", problem)
		}
		return fmt.Errorf("%s: %w", strings.Join(p.options.Files, ", "), withoutValues(err))
	}
	if err := p.keepFields(model); err != nil { // first, since toProject changes the model
		return err
	}
	p.Project, err = toProject(model, options, details)
	if err != nil {
		return fmt.Errorf("%s: %w", strings.Join(p.options.Files, ", "), err)
	}
	p.reportLeftOut()
	if len(p.Services)+len(p.Jobs) == 0 {
		return errors.New("there are no services to import: if they have profiles, select some with --profile")
	}
	return nil
}

func (p *project) keepFields(model map[string]any) error {
	text, err := json.Marshal(model)
	if err != nil {
		return fmt.Errorf("%s: %w", p.options.Files[0], err)
	}
	return json.Unmarshal(text, &p.fields)
}

// reportLeftOut adds notes on the services and files that the import does not select.
func (p *project) reportLeftOut() {
	names := append(p.DisabledServiceNames(), slices.Sorted(maps.Keys(p.DisabledJobs))...)
	if len(names) == 1 {
		p.shared.AddNote(migrate.Changed, "profiles", "%s is not imported: select its profile with --profile", names[0])
	} else if len(names) > 1 {
		p.shared.AddNote(migrate.Changed, "profiles", "%s are not imported: select their profiles with --profile",
			strings.Join(names, ", "))
	}
	urgency := migrate.Decide
	if len(p.options.Files) > 1 { // the user has chosen the overrides
		urgency = migrate.Changed
	}
	for _, name := range p.implicitFiles() {
		if !filepath.IsAbs(name) {
			name = filepath.Join(p.WorkingDir, name)
		}
		info, err := os.Stat(name)
		if err == nil && !slices.ContainsFunc(p.options.Files, func(given string) bool {
			other, err := os.Stat(given)
			return err == nil && os.SameFile(info, other)
		}) {
			p.shared.AddNote(urgency, "override file", "%s is not read, unlike with a plain `docker compose up`: "+
				"name it after the first file if you need its values", p.relative(name))
		}
	}
}

// implicitFiles returns the files that Compose looks for if its command line names none.
func (p *project) implicitFiles() (names []string) {
	values := p.variables.values
	if list := values["COMPOSE_FILE"]; list != "" {
		return strings.Split(list, cmp.Or(values["COMPOSE_PATH_SEPARATOR"], ":"))
	}
	first := filepath.Base(p.options.Files[0])
	stems := []string{strings.TrimSuffix(first, filepath.Ext(first))}
	if standard := []string{"compose", "docker-compose"}; slices.Contains(standard, stems[0]) {
		stems = standard
	}
	for _, name := range stems {
		names = append(names, name+".override.yml", name+".override.yaml")
	}
	return names
}
