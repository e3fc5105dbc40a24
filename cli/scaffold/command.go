package scaffold

import (
	"os"
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

var (
	// entryPoints are the usual names of a main program, by preference.
	entryPoints = []string{
		"run.sh", "start.sh", "main.py", "app.py", "server.py", "__main__.py", "server.js", "index.html", "index.js",
	}
	documents    = []string{"*.md", "*.txt", "*.csv", "LICENSE", "README"}
	interpreters = map[string]string{".sh": "sh", ".py": "python3 -u", ".js": "node", ".rb": "ruby"}
	shebang      = lazyregexp.New(`^#![ \t]*(?:\S*/env[ \t]+(?:-S[ \t]*)?|\S*/)(\S+)(.*)`)
)

// findCommand sets the command that starts the program in a directory, if its files say which that is.
func (d *draft) findCommand() {
	if d.useProcfile() || d.usePackageJSON() || d.useDjango() || d.useGoModule() {
		return
	}
	if main, ok := d.findEntryPoint(); ok {
		d.useEntryPoint(main)
	}
}

// guessCommand sets a command if the files name none, and nobody can be asked.
func (d *draft) guessCommand() {
	programs := slices.DeleteFunc(slices.Clone(d.Files), func(f file) bool {
		return strings.Contains(f.Name, "/") || !f.isProgram()
	})
	if len(programs) != 1 {
		d.Command = "ls -R"
		d.warnf("found no main program, so the job only lists its files: set its command in %s", d.File)
		return
	}
	d.useEntryPoint(programs[0])
	d.warnf("guessed that %s is the main program: check the command in %s", programs[0].Name, d.File)
}

func (f file) isProgram() bool { return f.IsExecutable || interpreters[path.Ext(f.Name)] != "" }

func (d *draft) useEntryPoint(main file) {
	interpreter, source := interpreters[path.Ext(main.Name)], d.read(main.Name)
	switch {
	case main.Name == "index.html":
		// Serving the sandbox itself would publish the task's logs.
		d.Prefix, d.Command = sitePrefix, "python3 -u -m http.server --directory www $PORT_HTTP"
	case interpreter == "":
		d.Command = quoteShell("./" + main.Name)
	case flaskApp().Match(source) && !portVariable().Match(source):
		d.Command = "python3 -u -m flask --app " + quoteShell(main.Name) + " run --host 0.0.0.0 --port $PORT"
		d.listenInDevelopment("Flask")
	case fastAPIApp().Match(source) && !portVariable().Match(source):
		app := strings.TrimSuffix(main.Name, ".py") + ":" + string(fastAPIApp().FindSubmatch(source)[1])
		d.Command = "python3 -u -m uvicorn " + quoteShell(app) + " --host 0.0.0.0 --port $PORT"
		d.listen()
	default:
		d.Command = withShebang(interpreter, source) + " " + quoteShell(main.Name)
		d.findPort(source)
	}
}

// read returns the text of one of the files, or nil. Validating or packing reports an unreadable one.
func (d *draft) read(name string) []byte {
	i := d.indexOf(name)
	if i < 0 {
		return nil
	}
	text, _ := os.ReadFile(d.Files[i].From)
	return strict.ToUTF8OrRaw(text)
}

// withShebang returns the interpreter and options of a script's #! line, or fallback without one. It drops the
// interpreter's directory, which may exist only on this machine.
func withShebang(fallback string, source []byte) string {
	m := shebang().FindSubmatch(source)
	if m == nil {
		return fallback
	}
	program := string(m[1])
	if program == "python" {
		program = "python3"
	}
	if strings.HasPrefix(program, "python") {
		program += " -u"
	}
	return strings.TrimSpace(program + string(m[2]))
}

// findEntryPoint returns the file with a usual name, or else a program that only has documents beside it.
func (d *draft) findEntryPoint() (file, bool) {
	for _, name := range entryPoints {
		if i := d.indexOf(name); i >= 0 {
			return d.Files[i], true
		}
	}
	programs := slices.DeleteFunc(slices.Clone(d.Files), func(f file) bool {
		return strings.Contains(f.Name, "/") || matchesAny(documents, f.Name)
	})
	if len(programs) != 1 || !programs[0].isProgram() {
		return file{}, false
	}
	return programs[0], true
}

func (d *draft) indexOf(name string) int {
	return slices.IndexFunc(d.Files, func(f file) bool { return f.Name == name })
}
