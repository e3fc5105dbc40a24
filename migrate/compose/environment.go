package compose

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/migrate"
)

// addEnvironment reads env_file and environment. The job must have its secret files.
func (s *service) addEnvironment() error {
	variables, values := s.project.variables, map[string]string{}
	for _, file := range s.config.EnvFiles {
		switch err := variables.readFile(file, values); {
		case !errors.Is(err, fs.ErrNotExist) && err != nil:
			return err
		case err != nil && bool(file.Required):
			s.AddNote(migrate.Missing, "env_file", "%s does not exist, so the job lacks its variables: create it, and "+
				"import again", s.project.relative(file.Path))
		case err != nil:
			s.AddNote(migrate.Ignored, "env_file", "%s is optional, and does not exist", s.project.relative(file.Path))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.config.Environment)) {
		if value := s.config.Environment[name]; value != nil {
			values[name] = *value
			continue
		}
		delete(values, name)
		s.AddNote(migrate.Decide, "environment."+name,
			"has no value, and is left out: pass it with --env or --env-file")
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		s.addVariable(name, values[name])
	}
	return nil
}

func (s *service) addVariable(name, value string) {
	at, spec, variables := "environment."+name, s.Spec, s.project.variables
	s.texts = append(s.texts, text{at, name + "=" + value})
	isPort := name == "PORT" || strings.HasPrefix(name, "PORT_")
	switch err, file := api.CheckVariable(name), s.secretFileAt(value); {
	case isPort && api.FillTemplate(value, nil) == value: // templates have no escape
		s.try(at, func() { migrate.Put(&spec.EnvTemplates, name, value) })
	case err != nil:
		s.AddNote(migrate.Missing, at, "is left out: %v", err)
	case file != "":
		migrate.Put(&spec.EnvTemplates, name, "$(PERIGEE_SECRETS)/"+file)
	case variables.isPrivate(name, value) || variables.secretIn(value) != "":
		s.addStoredSecret(at, name, api.Secret{}, "looks like a secret, so its value is not in the job file")
	default:
		migrate.Put(&spec.Env, name, value)
		if looksSecret(name, value) {
			s.AddNote(migrate.Decide, at, "looks like a secret: move it to `secrets` before you commit the file")
		}
	}
}

// addStoredSecret adds a reference to a field of the job's own secret, which the user has to store.
func (s *service) addStoredSecret(at, name string, ref api.Secret, reason string) {
	_, stage, job := api.JobKey(s.Spec.Job).Split()
	stored := normalize(stage + "-" + job) // a team's secrets have no stages
	ref.From = stored + "#" + name
	if _, taken := s.Spec.Secrets[name]; taken {
		s.AddNote(migrate.Missing, at, "is left out: `secrets` has a file with this name already")
	} else if s.try(at, func() { migrate.Put(&s.Spec.Secrets, name, ref) }) {
		s.AddNote(migrate.Prepare, at, "%s: store it with `perigee secret set %s/%s %s=-`", reason, s.team(), stored,
			name)
	}
}

func secretPath(ref types.ServiceSecretConfig) string {
	if target := cmp.Or(ref.Target, ref.Source); !path.IsAbs(target) {
		return path.Join("/run/secrets", target)
	}
	return ref.Target
}

func (s *service) addSecrets() {
	for _, ref := range s.config.Secrets {
		file := api.Secret{File: true, Mode: "0444", Owner: ownerOf(types.FileReferenceConfig(ref))}
		if ref.Mode != nil {
			file.Mode = "0" + strconv.FormatInt(int64(*ref.Mode), 8)
		}
		s.addStoredSecret("secrets."+ref.Source, ref.Source, file, "the value is not imported")
		s.AddNote(migrate.Decide, "secrets."+ref.Source, "the file is at `$PERIGEE_SECRETS/%s`, not at %s: variables "+
			"with that path are changed; change any other use", ref.Source, secretPath(ref))
	}
}

// secretFileAt returns the name of the secret file that Compose put at a path, or "".
func (s *service) secretFileAt(at string) string {
	for _, ref := range s.config.Secrets {
		if secretPath(ref) == at && s.Spec.Secrets[ref.Source].File {
			return ref.Source
		}
	}
	return ""
}

// reportSecrets adds a note for each secret in a field that cannot refer to a stored one.
func (s *service) reportSecrets() {
	for _, t := range s.texts {
		if t.isVariable() {
			continue
		}
		if name := s.project.variables.secretIn(t.value); name != "" {
			s.AddNote(migrate.Decide, t.at, "**the job file has the value of %s**: move it to `secrets` before you "+
				"commit the file", name)
		} else if secret.MaskFile("", t.value) != t.value {
			s.AddNote(migrate.Decide, t.at, "seems to have a secret: move it to `secrets` before you commit the file")
		}
	}
}

// relative returns a path relative to the project's directory if it is below that, or else unchanged.
func (p *project) relative(name string) string {
	if rel, err := filepath.Rel(p.WorkingDir, name); err == nil && filepath.IsLocal(rel) {
		return rel
	}
	return name
}
