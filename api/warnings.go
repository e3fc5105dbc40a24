package api

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Warnings describes settings that are valid but probably mistakes: values that service discovery cannot pass on,
// exposed secrets, and unused workflow parameters.
func (s Spec) Warnings() []string {
	all := s.JobWarnings()
	for at, program := range s.Programs() {
		warn := func(format string, args ...any) { all = append(all, at+fmt.Sprintf(format, args...)) }
		program.warnExposedSecrets(warn)
		program.warnImportedMemory(warn)
		program.warnUnfilledVariables(warn)
		program.warnShellMistakes(warn)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// JobWarnings returns the Warnings about the job as a whole, without those about its programs.
func (s Spec) JobWarnings() (all []string) {
	warn := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	if s.Metrics != nil {
		if _, _, omitted := s.Metrics.Target(); len(omitted) > 0 {
			for i := range omitted {
				omitted[i] = fmt.Sprintf("%q", strict.Shorten(omitted[i]))
			}
			warn("metrics.path: Prometheus scrapes without %s: discovery can only pass parameters with one value, "+
				"and names of letters, digits and _; set others as params in its configuration", andList(omitted))
		}
	}
	first := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(s.Labels)) {
		if other, ok := first[LabelName(name)]; ok {
			warn("labels: %q and %q are the same label for Prometheus, which gets the value of %q",
				strict.Shorten(other), strict.Shorten(name), strict.Shorten(other))
			continue
		}
		first[LabelName(name)] = name
	}
	if a := s.Announce; a != nil &&
		(strings.ContainsFunc(a.ServerSet, isIllegalInZKPath) || strings.HasSuffix(a.ServerSet, "/..") ||
			strings.HasSuffix(a.ServerSet, "/.")) {
		warn("announce.serverset: ZooKeeper rejects this path, so the instances will not be announced")
	}
	if b := s.Balancer; b != nil {
		for at, texts := range map[string][]string{
			"service": {b.Service}, "groups": b.Groups, "path": {b.Path}, "paths": b.Paths, "domains": b.Domains,
		} {
			if slices.ContainsFunc(texts, func(text string) bool { return strings.ContainsFunc(text, endsDirective) }) {
				warn("balancer.%s: has a space, ; { } or a control character, "+
					"which ends a value in the configuration of load balancers", at)
			}
		}
	}
	s.warnUnusedParameters(warn)
	s.warnBefore(warn)
	slices.Sort(all)
	return slices.Compact(all)
}

// warnUnusedParameters warns of workflow parameters that no task uses. Unlike in a batch job, each task has to
// reference them explicitly.
func (s *Spec) warnUnusedParameters(warn func(format string, args ...any)) {
	if s.Kind != KindWorkflow || len(s.Parameters) == 0 {
		return
	}
	used := map[string]bool{}
	for _, t := range s.Tasks {
		if t != nil {
			for _, from := range t.sources() {
				used[from] = true
			}
		}
	}
	for name := range s.Parameters {
		if !used[FromParameters+"."+name] {
			warn("parameters.%s reaches no task: add parameters: {%[1]s: {from: "+
				"parameters.%[1]s}} to the tasks that need it", name)
		}
	}
}

// shellVariable matches an argument that has a variable of Perigee, in a shell's syntax. An argument with spaces
// may be a script for the image's shell.
var shellVariable = lazyregexp.New(`^[^\s$]*\$\{?(PORT|MESOS_SANDBOX|(?:PORT|PARAM|PERIGEE)_\w+)\b\S*$`)

// warnUnfilledVariables warns of variables in places where they stay literal text.
func (s *Spec) warnUnfilledVariables(warn func(format string, args ...any)) {
	s.visitArguments(func(at, word string) {
		if m := shellVariable().FindStringSubmatch(word); m != nil {
			warn("%s has $%s, but no shell expands args: write $(%[2]s)", at, m[1])
		}
	})
	for file, f := range s.Files {
		for name := range references(f.Content) {
			if _, computed := s.EnvTemplates[name]; f.Template && !strings.HasPrefix(name+"_", "PORT_") &&
				(computed || s.isSecretVariable(name)) {
				warn("%s has $(%s), which stays as it is: files reach the agent's disk, so they get neither secrets "+
					"nor env_templates", strict.Join("files", file), name)
			}
		}
	}
	for variable, text := range s.EnvTemplates {
		for name := range references(text) {
			if _, computed := s.EnvTemplates[name]; computed && !strings.HasPrefix(name+"_", "PORT_") {
				warn("%s has $(%s), which stays as it is: env_templates cannot refer to each other",
					strict.Join("env_templates", variable), name)
			}
		}
	}
	for name, value := range s.Env {
		if found := placeholder().FindString(value); found != "" {
			warn("env.%s has %s, which stays as it is: move it to env_templates", name, strict.Shorten(found))
		}
	}
}

// warnShellMistakes warns of a shell that is in the way, or that is expected and missing.
func (s *Spec) warnShellMistakes(warn func(format string, args ...any)) {
	if names := slices.DeleteFunc(s.VariableNames(), IsShellVariable); len(names) > 0 && s.Command != "" {
		warn("command runs in /bin/sh, which may drop variables with . or - in their names, such as %s: "+
			"write it as a list", names[0])
	}
	for _, c := range s.processes() {
		if len(c.entrypoint) == 1 && strings.Contains(c.entrypoint[0], " ") {
			warn("%sentrypoint is one word with spaces, which no shell splits: write it as [program, argument]", c.at)
		}
	}
	if strings.HasPrefix(s.Workdir, "~") || strings.Contains(s.Workdir, "$") {
		warn("workdir is %q, which nothing expands: write the directory's path", strict.Shorten(s.Workdir))
	}
	s.visitArguments(func(at, word string) {
		if strings.HasSuffix(at, ".command.args[0]") && slices.Contains([]string{"CMD", "CMD-SHELL", "NONE"}, word) {
			warn("%s is %s, as in a Compose file, but here it names the program: write only the command", at, word)
		}
	})
}

// warnExposedSecrets warns of secrets that more people can read than need to.
func (s *Spec) warnExposedSecrets(warn func(format string, args ...any)) {
	team := JobKey(s.Job).Team()
	store := path.Base(s.Job)
	for name, value := range s.Env {
		if secret.MaskValue(name, value) != value {
			warn("env.%s looks like a secret, which everyone who may deploy the job can read, and backups have: "+
				"`perigee secret set %s/%s %s=-` stores it, and secrets: {%s: %s#%s} gives it to the task",
				name, team, store, name, name, store, name)
		}
	}
	for name, f := range s.Files {
		if secret.MaskFile(name, f.Content) != f.Content {
			warn("%s seems to contain a secret, but files are stored unencrypted: use secrets with file: true",
				strict.Join("files", name))
		}
	}
	commands := map[string]string{}
	for i, c := range s.Setup {
		commands[strict.Index("setup", i)] = c
	}
	for _, c := range s.processes() {
		commands[c.at+"command"] = c.command
	}
	for at, command := range commands {
		if isMaskedText(command) {
			warn("%s has *** where a secret belongs: if it is from a masked spec, write the original", at)
		}
		for _, m := range flagWithVariable().FindAllStringSubmatch(command, -1) {
			if s.isSecretVariable(m[1]) {
				warn("%s passes the secret %s as an argument, which everyone on the agent can read: "+
					"have the program take it from its environment, or from a file", at, m[1])
			}
		}
	}
}

// flagWithVariable matches an option whose value is a variable, as in --password=$NAME.
var flagWithVariable = lazyregexp.New(`(?:^|\s)-[^\s=]*[=\s]+["']?\$\{?([A-Za-z_][A-Za-z0-9_]*)`)

// isIllegalInZKPath reports whether ZooKeeper rejects a character in a path.
func isIllegalInZKPath(r rune) bool {
	return r <= 0x1f || r >= 0x7f && r <= 0x9f || r >= 0xd800 && r <= 0xf8ff || r >= 0xfff0 && r <= 0xffff
}

func endsDirective(r rune) bool {
	return unicode.IsSpace(r) || unicode.IsControl(r) || strings.ContainsRune(";{}", r)
}
