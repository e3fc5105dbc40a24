package scaffold

import (
	"cmp"
	"encoding/json"
	"path"
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// The methods that begin with "use" set the command if the directory has their kind of project, and report that.

var (
	procfileWeb     = lazyregexp.New(`(?m)^web:[ \t]*(\S.*)$`)
	procfileRelease = lazyregexp.New(`(?m)^release:[ \t]*(\S.*)$`)
	procfileProcess = lazyregexp.New(`(?m)^[\w-]+:`)
	flaskApp        = lazyregexp.New(`(=|return) *(flask\.)?Flask\(`)
	fastAPIApp      = lazyregexp.New(`(?m)^(\w+)(?:: *[\w.]+)? *= *(?:fastapi\.)?FastAPI\(`)
	goMain          = lazyregexp.New(`(?m)^func main\(\)`)
	fixedPort       = lazyregexp.New(`(?:\.listen\(|ListenAndServe\("[\w.]*:|Addr: +"[\d.]*:|const port = )(\d{2,5})\b`)
)

func (d *draft) useProcfile() bool {
	procfile := d.read("Procfile")
	web := procfileWeb().FindSubmatch(procfile)
	if web == nil {
		return false
	}
	d.Command = strings.TrimSpace(string(web[1]))
	d.listen()
	used := 1
	if release := procfileRelease().FindSubmatch(procfile); release != nil && d.Kind == "service" {
		d.Before, used = strings.TrimSpace(string(release[1])), 2
	}
	if len(procfileProcess().FindAll(procfile, -1)) > used {
		d.warnf("only the Procfile's web process runs: give each other one its own job, with --job and --command")
	}
	return true
}

type packageJSON struct {
	Main                          string
	Scripts                       struct{ Start, Build string }
	Dependencies, DevDependencies map[string]any
}

func (d *draft) packageJSON() (p packageJSON) {
	_ = json.Unmarshal(d.read("package.json"), &p) // an invalid one names no command
	return p
}

func (d *draft) usePackageJSON() bool {
	p := d.packageJSON()
	start := p.Scripts.Start
	if main := path.Clean(p.Main); start == "" && d.indexOf(main) >= 0 {
		start = "node " + quoteShell(main)
	}
	if start == "" {
		return false
	}
	d.Command = start
	if !strings.HasPrefix(start, "node ") { // it may need the programs of dependencies
		d.Command = "npm start"
	}
	for word := range strings.FieldsSeq(start) {
		d.findPort(d.read(path.Clean(word)))
	}
	if d.HealthPort == "" && p.Scripts.Start != "" { // by convention, such a server reads PORT
		d.listen()
	}
	return true
}

func (d *draft) useDjango() bool {
	if !strings.Contains(strings.ToLower(string(d.read("manage.py"))), "django") {
		return false
	}
	d.Command = "python3 -u manage.py runserver --noreload 0.0.0.0:$PORT"
	d.listenInDevelopment("Django")
	return true
}

func (d *draft) listenInDevelopment(framework string) {
	d.listen()
	d.warnf("this is %s's development server: for production, change the command to one such as gunicorn", framework)
}

// useGoModule needs a main package at the top, or only one.
func (d *draft) useGoModule() bool {
	if d.indexOf("go.mod") < 0 {
		return false
	}
	var source []byte
	mains, main := map[string]bool{}, ""
	for _, f := range d.Files {
		if path.Ext(f.Name) == ".go" && !strings.HasSuffix(f.Name, "_test.go") {
			text := d.read(f.Name)
			source = append(source, text...)
			if goMain().Match(text) {
				main = path.Dir(f.Name)
				mains[main] = true
			}
		}
	}
	if mains["."] {
		main = ""
	} else if len(mains) != 1 {
		return false
	}
	d.Setup = append(d.Setup, "PATH=$PATH:/usr/local/go/bin go build -buildvcs=false -o .bin/app "+quoteShell("./"+main))
	d.Command = ".bin/app"
	d.warnf("each task compiles the program from an empty cache before it starts: for production, deploy the binary " +
		"as an artifact, or an image")
	d.findPort(source)
	return true
}

// findPort makes the job a service if its source code listens on a port.
func (d *draft) findPort(source []byte) {
	if portVariable().Match(source) {
		d.listen()
	} else if m := fixedPort().FindSubmatch(source); m != nil {
		d.Kind, d.HealthPort = cmp.Or(d.Kind, "service"), string(m[1])
		d.warnf("the program always listens on port %s, so it has no endpoints, and one instance fits on an agent: "+
			"make it read the variable PORT, and add ports: [http]", m[1])
	}
}

// installDependencies adds setup commands for the libraries that the directory lists but does not contain.
func (d *draft) installDependencies() {
	if d.Prefix != "" {
		return
	}
	if d.indexOf("requirements.txt") >= 0 {
		d.HasPipPrograms = true
		d.Setup = append(d.Setup, "PIP_BREAK_SYSTEM_PACKAGES=1 python3 -m pip install --user -r requirements.txt")
	} else if d.indexOf("pyproject.toml") >= 0 || d.indexOf("Pipfile") >= 0 {
		d.warnf("no Python dependencies are installed: add a requirements.txt, or install them in setup")
	}
	p := d.packageJSON()
	if len(p.Dependencies) > 0 || len(p.DevDependencies) > 0 && (p.Scripts.Build != "" || d.Command == "npm start") {
		d.Setup = append(d.Setup, "npm install")
	}
	if p.Scripts.Build != "" && p.Scripts.Start != "" {
		d.Setup = append(d.Setup, "npm run build")
	}
}
