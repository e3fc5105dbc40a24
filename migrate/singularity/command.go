package singularity

import (
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// enterApp changes to the default working directory of Singularity's executor. That is a setting of each agent, so the
// artifacts have to tell.
const enterApp = "if [ -d app ]; then cd app; fi; "

var (
	// plainWords matches a line in which a shell only splits words and fills in variables.
	plainWords    = lazyregexp.New(`^([\w ./:=@%+,\[\]-]|\$[A-Za-z_]|\$\{\w+\})*$`)
	shellVariable = lazyregexp.New(`\$(?:(\w+)|\{(\w+)\})`)
)

// setCommand sets the command, or the arguments of the image's entrypoint. Unless a deploy says otherwise, Singularity
// uses a shell only without a container and without arguments.
func (t *translation) setCommand() {
	s := t.Spec
	switch {
	case t.Command == "" && (t.Executor.Command != "" || len(t.Executor.Arguments) > 0):
		t.ignore(t.Job, "arguments shell", "executorData has the command")
		t.setExecutorCommand()
	case t.Command == "":
		s.Args = migrate.LiteralArgs(t.Arguments...)
	case isTrue(t.Shell):
		t.ignore(t.Job, "arguments", "Mesos passes none to a shell")
		s.Command = t.Command
	case !t.Container.isDocker():
		s.Command = t.Command + quoteAll(t.withoutProgramName())
	case t.Shell == nil && t.docker.Entrypoint == nil && strings.ContainsAny(t.Command, " \n"):
		s.Command = t.Command + quoteAll(t.Arguments)
		t.AddNote(migrate.Decide, "command", "has several words, so it runs in the image's shell. "+
			"Singularity passes it to the entrypoint as one argument: for that, set shell to false, or use `args`")
	default:
		s.Args = migrate.LiteralArgs(slices.Concat([]string{t.Command}, t.Arguments)...)
	}
	if t.Command != "" && t.Executor.Command != "" {
		t.AddNote(migrate.Decide, "executorData.cmd", "is left out, because the deploy has a command too")
	}
}

// withoutProgramName returns the arguments without argv[0], which is the first one in Mesos.
func (t *translation) withoutProgramName() []string {
	if len(t.Arguments) == 0 {
		return nil
	}
	if first := t.Arguments[0]; first == "" || path.Base(first) == path.Base(t.Command) {
		return t.Arguments[1:]
	}
	t.AddNote(migrate.Decide, "arguments", "the program gets all of them, while Mesos takes the first as its name")
	return t.Arguments
}

// setExecutorCommand follows Singularity's executor, which writes the words into a script without quoting them. With
// Docker, they follow the name of the image.
func (t *translation) setExecutorCommand() {
	s, e := t.Spec, &t.Executor
	line := strings.TrimSpace(e.Command + " " + strings.Join(e.Arguments, " "))
	switch entrypoint := t.docker.Entrypoint; {
	case entrypoint != nil && *entrypoint != "" && (strings.Contains(line, "$") || !plainWords().MatchString(line)):
		s.Command, t.docker.Entrypoint = "exec "+migrate.ShellQuote(*entrypoint)+" "+line, nil
	case t.Container.isDocker() && plainWords().MatchString(line):
		s.Args = strings.Fields(shellVariable().ReplaceAllString(line, "$$($1$2)"))
		if strings.Contains(line, "$") {
			t.AddNote(migrate.Changed, "executorData.cmd", "its variables must be set, and are not split into words")
		}
	case t.Container.isDocker():
		s.Command = line
		t.AddNote(migrate.Decide, "executorData.cmd", "needs a shell, so it replaces the image's entrypoint")
	case t.CustomExecutor != "" && len(e.downloads())+len(e.Embedded) > 0:
		s.Command = enterApp + withExec(line)
	default:
		s.Command = line
	}
}

// setWorkdir starts a Docker task where Docker does, unless Singularity's executor ran it. Clients of the API may rely
// on the sandbox if they send artifacts, or if their job already runs with Perigee's default.
func (t *translation) setWorkdir(hadDefault bool) {
	s := t.Spec
	mayNeedSandbox := !t.JobFile && (hadDefault || len(s.Artifacts)+len(s.Files) > 0)
	if s.Workdir == "" && t.Container.isDocker() && t.CustomExecutor == "" && !mayNeedSandbox {
		s.Workdir = api.WorkdirImage
	}
}

// withExec lets a single program replace the shell, so that it gets the grace period.
func withExec(line string) string {
	program, _, _ := strings.Cut(line, " ")
	if strings.ContainsAny(line, ";&|(\n") || strings.Contains(program, "=") || program == "exec" || program == "exit" {
		return line
	}
	return "exec " + line
}

// quoteAll quotes words for a shell, each after a space.
func quoteAll(words []string) string {
	var b strings.Builder
	for _, word := range words {
		b.WriteString(" " + migrate.ShellQuote(word))
	}
	return b.String()
}
