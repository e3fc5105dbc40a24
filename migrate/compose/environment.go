package compose

import (
	"cmp"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/internal/passwords"
	"github.com/perigee-sched/perigee/migrate"
)

// addEnvironment adds the resolved variables. The job must have its secret files.
func (s *service) addEnvironment() {
	for _, name := range slices.Sorted(maps.Keys(s.config.Environment)) {
		if value := s.config.Environment[name]; value != nil {
			s.addVariable(name, *value)
		} else {
			s.AddNote(migrate.Decide, "environment."+name,
				"has no value, and is left out: pass it with `--env %s=VALUE`", name)
		}
	}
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
		if migrate.LooksSecret(name, value) {
			s.AddNote(migrate.Decide, at, "looks like a secret: before you commit the file, replace it with "+
				"the entry `%[1]s: \"%[2]s#%[1]s\"` in `secrets` (create `secrets` if missing), "+
				"and run `perigee secret set %[3]s/%[2]s %[1]s=-`", name, s.secretName(), s.team())
		}
	}
}

// addStoredSecret adds a reference to a field of the job's own secret, which the user has to store.
func (s *service) addStoredSecret(at, name string, ref api.Secret, reason string) {
	stored := s.secretName()
	ref.From = stored + "#" + name
	if _, taken := s.Spec.Secrets[name]; taken {
		s.AddNote(migrate.Missing, at, "is left out: `secrets` has a file with this name already")
	} else if s.try(at, func() { migrate.Put(&s.Spec.Secrets, name, ref) }) {
		s.AddNote(migrate.Prepare, at, "%s: store it with `perigee secret set %s/%s %s=-`", reason, s.team(), stored,
			name)
	}
}

// secretName returns the name of the job's own secret. It includes the stage, since a team's secrets have no stages.
func (s *service) secretName() string {
	_, stage, job := api.JobKey(s.Spec.Job).Split()
	return normalize(stage + "-" + job)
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
		} else if secret.MaskFile("", t.value) != t.value || passwords.InText(t.value) {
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
