package api

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// placeholder matches $(NAME) for a variable of Perigee, $(agent.NAME) for an attribute, and $(PERIGEE_INSTANCE+1).
var placeholder = lazyregexp.New(
	`\$\((PORT|MESOS_SANDBOX|(?:PORT|PARAM|PERIGEE)_\w+(?:\+\d+)?|agent\.[\w.-]+)\)`)

// reference matches $(NAME) for any name.
var reference = lazyregexp.New(`\$\([\w.+-]+\)`)

func referencedName(match string) string { return match[len("$(") : len(match)-len(")")] }

// references yields the name in each $(NAME) of a text.
func references(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := text; ; {
			at := reference().FindStringIndex(rest)
			if at == nil || !yield(referencedName(rest[at[0]:at[1]])) {
				return
			}
			rest = rest[at[1]:]
		}
	}
}

const (
	agentPrefix = "agent."
	// maxTemplateAttributes limits the attributes in a job's templates. Each task's record has their values.
	maxTemplateAttributes = 8
	// maxPlaceholders bounds the size of a job's templates once they are filled in.
	maxPlaceholders = 2000
	// maxVariable is the longest NAME=value that Linux passes to a program, in bytes.
	maxVariable = 128<<10 - 1
)

// FillTemplate replaces the placeholders in a file or an entry of env_templates. values is the result of
// Definition.TemplateValues, and the variables that only the executor knows. Any other $(NAME) stays as it is.
func FillTemplate(text string, values map[string]string) string {
	return reference().ReplaceAllStringFunc(text, func(match string) string {
		if value, ok := values[referencedName(match)]; ok || placeholder().MatchString(match) {
			return value
		}
		return match
	})
}

// TemplateValues returns the values of placeholders.
func (d *Definition) TemplateValues(sandbox string) map[string]string {
	values := d.Variables(sandbox)
	for name, value := range d.Spec.Env {
		if !strings.HasPrefix(name, agentPrefix) {
			values[name] = value
		}
	}
	if d.Spec.Kind == KindService {
		values["PERIGEE_INSTANCE+1"] = strconv.Itoa(int(d.Instance) + 1)
	}
	for name, value := range d.Attributes {
		values[agentPrefix+name] = value
	}
	values[agentPrefix+"host"], values[agentPrefix+"hostname"] = d.Host, d.Host
	return values
}

// placeholders yields the path of each template with each name in it.
func (s *Spec) placeholders(yield func(path, name string) bool) {
	scan := func(field, key, text string) bool {
		for name := range references(text) {
			_, inEnv := s.Env[name]
			isFilled := inEnv || field != "files" && s.isSecretVariable(name) ||
				placeholder().MatchString("$("+name+")")
			if isFilled && !yield(strict.Join(field, key), name) {
				return false
			}
		}
		return true
	}
	for _, name := range slices.Sorted(maps.Keys(s.Files)) {
		if f := s.Files[name]; f.Template && !scan("files", name, f.Content) {
			return
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.EnvTemplates)) {
		if !scan("env_templates", name, s.EnvTemplates[name]) {
			return
		}
	}
}

// TemplateAttributes returns the attributes of agents that the job's templates name, sorted.
func (s *Spec) TemplateAttributes() (names []string) {
	for _, name := range s.placeholders {
		if attribute, ok := strings.CutPrefix(name, agentPrefix); ok {
			names = append(names, attribute)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (p *problems) checkEnvTemplates(s Spec) {
	names := slices.Sorted(maps.Keys(s.EnvTemplates))
	for _, name := range names[:p.checkCount("env_templates", len(names), 1000)] {
		at, text := strict.Join("env_templates", name), s.EnvTemplates[name]
		_, inEnv := s.Env[name]
		isPort := envName().MatchString(name) && strings.HasPrefix(name+"_", "PORT_")
		if err := CheckVariable(name); err != nil && !isPort {
			p.add(at, name, "%v", err)
		} else if inEnv || s.isSecretVariable(name) {
			p.add(at, name, "is set by env or secrets too: leave out one of them")
		}
		p.checkText(at, text, 32<<10)
	}
}

// checkPlaceholders rejects placeholders that the job's tasks have no value for.
func (p *problems) checkPlaceholders(s Spec) {
	if len(s.Files)+len(s.EnvTemplates) == 0 || len(s.Parameters) > maxParameters {
		return
	}
	known, attributes, count := exampleValues(s), map[string]bool{}, 0
	for at, name := range s.placeholders {
		if strings.HasPrefix(name, agentPrefix) {
			attributes[name] = true
		} else if _, ok := known[name]; !ok {
			p.add(at, name, "has $(%s), but the job's tasks have no such variable%s",
				strict.Shorten(name), suggestKey(p, name, known))
			known[name] = "" // to report it once
		}
		if count++; count > maxPlaceholders || len(attributes) > maxTemplateAttributes {
			p.add(at, nil, "has too many placeholders: a job may have %d, with %d attributes of agents",
				maxPlaceholders, maxTemplateAttributes)
			return
		}
	}
	p.checkFilledSizes(s.EnvTemplates, known)
}

// checkFilledSizes rejects variables with which no task could start.
func (p *problems) checkFilledSizes(templates, values map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(templates)) {
		size := len(name) + len("=") + len(templates[name])
		for variable := range references(templates[name]) {
			if value, ok := values[variable]; ok || strings.HasPrefix(variable, agentPrefix) {
				size += len(value) - len("$()") - len(variable)
			}
		}
		if size > maxVariable {
			p.add(strict.Join("env_templates", name), nil, "has %d bytes with its name, once the defaults are "+
				"filled in, and Linux allows %d: use files with template: true", size, maxVariable)
		}
	}
}

// exampleValues returns a value for each placeholder that the job's tasks can fill in.
func exampleValues(s Spec) map[string]string {
	d := &Definition{Spec: s, CA: "example", Ports: map[string]uint32{}, Parameters: map[string]string{}}
	if s.Kind != KindService {
		d.Run = "example"
	}
	for _, name := range s.Ports {
		d.Ports[name] = 0
	}
	for name, parameter := range s.Parameters {
		d.Parameters[name] = *cmp.Or(parameter.Default, new(""))
	}
	values := d.TemplateValues("")
	maps.Copy(values, d.IdentityVariables("", ""))
	if d.Run != "" {
		values["PERIGEE_VALUES"] = ""
	}
	if s.Identity != nil {
		values["PERIGEE_SECRETS"] = ""
	}
	for name, ref := range s.Secrets {
		if ref.File {
			name = "PERIGEE_SECRETS"
		}
		values[name] = ""
	}
	return values
}
