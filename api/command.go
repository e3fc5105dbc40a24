package api

import (
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
)

// WorkdirImage is the Workdir that stands for the image's WORKDIR, or / if it has none.
const WorkdirImage = "image"

const maxArgs = 1000

// processSpec has the fields that the main process, sidecars and hooks have in common.
type processSpec struct {
	at               string // prefix of the fields: "", or such as "sidecars[0]."
	image, command   string
	entrypoint, args []string
	health           *Health
}

func (s *Spec) mainProcess() processSpec {
	return processSpec{"", s.Image, s.Command, s.Entrypoint, s.Args, s.Health}
}

func (c Sidecar) process(i int) processSpec {
	return processSpec{strict.Index("sidecars", i) + ".", c.Image, c.Command, c.Entrypoint, c.Args, c.Health}
}

func (h Hook) process(i int) processSpec {
	return processSpec{strict.Index("after", i) + ".", h.Image, h.Command, h.Entrypoint, h.Args, nil}
}

func (s *Spec) processes() []processSpec {
	all := []processSpec{s.mainProcess()}
	for i, c := range s.Sidecars[:min(len(s.Sidecars), maxProcesses)] {
		all = append(all, c.process(i))
	}
	for i, h := range s.After[:min(len(s.After), maxProcesses)] {
		all = append(all, h.process(i))
	}
	return all
}

// visitArguments calls visit for each word that a program gets without a shell.
func (s *Spec) visitArguments(visit func(at, word string)) {
	visitList := func(at string, words []string) {
		for i, word := range words[:min(len(words), maxArgs)] {
			visit(strict.Index(at, i), word)
		}
	}
	for _, c := range s.processes() {
		visitList(c.at+"entrypoint", c.entrypoint)
		visitList(c.at+"args", c.args)
		if c.health != nil && c.health.Command != nil {
			visitList(c.at+"health.command.args", c.health.Command.Args)
		}
	}
	if s.Ready != nil && s.Ready.Command != nil {
		visitList("ready.command.args", s.Ready.Command.Args)
	}
}

// checkCommand checks what a process runs, and in which image.
func (p *problems) checkCommand(c processSpec) {
	if c.command != "" || c.image == "" && c.entrypoint == nil {
		p.checkRequired(c.at+"command", c.command, maxCommand)
	}
	if c.image != "" {
		p.checkImageName(c.at+"image", c.image)
	} else {
		p.forbid(c.health != nil && c.health.Image, c.at+"health.image", "the process has no image of its own")
	}
	switch {
	case c.entrypoint != nil:
		p.forbid(c.command != "", c.at+"command", "entrypoint names the program: write its arguments in args")
		p.checkArgv(c.at+"entrypoint", c.entrypoint)
	case c.image == "":
		p.forbid(len(c.args) > 0, c.at+"args",
			"they are for an image or an entrypoint, and there is neither: write them in command")
	default:
		p.forbid(c.command != "" && len(c.args) > 0, c.at+"args",
			"command replaces the image's own command: write the arguments there")
	}
	p.checkArgs(c.at+"args", c.args)
}

// checkArgv checks a program and its arguments.
func (p *problems) checkArgv(at string, words []string) {
	if len(words) == 0 || strings.TrimSpace(words[0]) == "" {
		p.add(at, nil, "has no program: write it as [./server, --verbose]")
	}
	p.checkArgs(at, words)
}

func (p *problems) checkArgs(at string, words []string) {
	for i, word := range words[:p.checkCount(at, len(words), maxArgs)] {
		p.checkText(strict.Index(at, i), word, maxCommand)
		p.checkUnmasked(strict.Index(at, i), "", word)
	}
}

func (p *problems) checkWorkdir(s Spec) {
	switch dir := path.Clean(s.Workdir); {
	case !p.checkText("workdir", s.Workdir, 1024):
	case s.Workdir == WorkdirImage:
		p.forbid(s.Image == "", "workdir", "the job has no image; for a directory in the sandbox, write ./image")
	case slices.Contains(strings.Split(s.Workdir, "/"), ".."):
		p.add("workdir", s.Workdir, "must not have ..: write an absolute path, or one below the sandbox")
	case isWithin(dir, "/proc"), isWithin(dir, "/sys"), isWithin(dir, "/dev"):
		p.add("workdir", s.Workdir, "must not be in /proc, /sys or /dev: choose another directory")
	}
}

// expandCommands expands the shorthands for the commands of a job, its sidecars and its hooks. So command is always a
// string for clients that read specs.
func expandCommands(job *strict.Node) *strict.Node {
	for _, name := range []string{"sidecars", "after"} {
		if list := job.Field(name); isList(list) {
			expanded := *list
			expanded.Items = make([]*strict.Node, len(list.Items))
			for i, item := range list.Items {
				expanded.Items[i] = expandCommand(item)
			}
			job = job.With(name, &expanded)
		}
	}
	return expandCommand(job)
}

func expandCommand(process *strict.Node) *strict.Node {
	if word := process.Field("entrypoint"); isSet(word) && word.Scalar() {
		process = process.With("entrypoint", &strict.Node{Kind: strict.List, At: word.At, Items: []*strict.Node{word}})
	}
	for _, name := range []string{"health", "ready"} {
		if check := process.Field(name); isSet(check) {
			process = process.With(name, expandCheck(check))
		}
	}
	return moveCommandList(process, "entrypoint")
}

// expandCheck expands the command of a check, and turns a port number into a string.
func expandCheck(check *strict.Node) *strict.Node {
	for _, name := range []string{"http", "tcp", "grpc"} {
		probe := check.Field(name)
		if probe == nil {
			continue
		}
		if port := probe.Field("port"); port != nil && port.Kind == strict.Number {
			text := &strict.Node{Kind: strict.String, Text: port.Text, At: port.At}
			check = check.With(name, probe.With("port", text))
		}
	}
	command := check.Field("command")
	if !isSet(command) {
		return check
	}
	if command.Kind != strict.Map {
		command = (&strict.Node{Kind: strict.Map, At: command.At}).With("command", command)
	}
	return check.With("command", moveCommandList(command, "args"))
}

// moveCommandList moves a list from command to another field. If that is set too, validation reports the conflict.
func moveCommandList(n *strict.Node, to string) *strict.Node {
	list := n.Field("command")
	if !isList(list) {
		return n
	}
	if isSet(n.Field(to)) {
		return n.With("command", &strict.Node{Kind: strict.String, Text: list.Describe(), At: list.At})
	}
	return n.With("command", &strict.Node{Kind: strict.String, At: list.At}).With(to, list)
}

func isSet(n *strict.Node) bool  { return n != nil && n.Kind != strict.Null }
func isList(n *strict.Node) bool { return n != nil && n.Kind == strict.List }
