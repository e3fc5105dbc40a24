package marathon

import (
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

func (b *builder) setImage(image value, inDocker bool) {
	b.Spec.Image = b.imageName(image)
	if inDocker {
		b.Spec.Containerizer, b.Spec.Workdir = api.ContainerizerDocker, api.WorkdirImage
	} else {
		b.ReportDefaultRegistry(image.path, b.Spec.Image)
	}
}

func (b *builder) imageName(image value) string {
	name := strings.TrimSpace(image.text())
	if name == "" || templateSyntax().MatchString(name) {
		b.note(migrate.Decide, image, "is empty, or a placeholder: write the image, or a variable for the build to "+
			"set (docs/users/templates.md)")
	}
	if name == "" {
		return "IMAGE" // not valid, so that the command cannot run outside an image
	}
	return name
}

func (b *builder) isDocker() bool { return b.Spec.Containerizer == api.ContainerizerDocker }

func (b *builder) setCommand(cmd, args value) {
	if len(args.items()) == 0 {
		b.Spec.Command = cmd.text()
		return
	}
	if cmd.text() != "" {
		args.failf("contradicts %s: leave out one of them", cmd.path)
	}
	b.Spec.Command, b.Spec.Args = b.commandOf(args, b.Spec.Image != "")
}

// commandOf returns a list of words as arguments for an image's entrypoint, or else as a line for the shell.
func (b *builder) commandOf(argv value, forEntrypoint bool) (line string, args []string) {
	if !forEntrypoint {
		return shellLine(argv.texts()...), nil
	}
	if !b.isDocker() {
		b.note(migrate.Changed, argv, "if the image has no ENTRYPOINT, the first argument is the program, as in Docker")
	}
	return "", migrate.LiteralArgs(argv.texts()...)
}

// programOf returns a program and its arguments as a list for an image, which may have no shell, or else as a line.
func programOf(words []string, image string) (line string, list []string) {
	if image == "" {
		return shellLine(words...), nil
	}
	return "", migrate.LiteralArgs(words...)
}

var plainWord = lazyregexp.New(`^[\w./:,@%+-]+$`)

// shellLine quotes words for /bin/sh.
func shellLine(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		if quoted[i] = word; !plainWord().MatchString(word) {
			quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(quoted, " ")
}

func (b *builder) setUser(user value) {
	switch name := user.text(); {
	case b.isDocker() && name != "":
		b.note(migrate.Ignored, user, "Mesos does not pass it to Docker: the image's user applies, as before")
	case b.isDocker():
	case name == "":
		b.note(migrate.Changed, user, "tasks ran as the old scheduler's user, often root; now they run as "+
			"their stage's user, or as the image's: set `user` if that matters")
	default:
		b.Spec.User = name
		if name == "root" && b.Spec.Image == "" {
			b.note(migrate.Decide, user, "choose another `user`, or have an operator set `executor.allow_root`")
		}
	}
}

func (b *builder) setShmSize(size value) {
	if b.Spec.Image != "" {
		b.Spec.ShmSize = mebibytes(size.number(0))
	} else if size.isSet() {
		b.note(migrate.Missing, size, "a task without an image uses the agent's /dev/shm")
	}
}
