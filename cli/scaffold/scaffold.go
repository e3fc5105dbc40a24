// Package scaffold writes a first job file for a directory, a PEX file or a container image. It guesses what it can,
// and says in the file's comments what it guessed.
package scaffold

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Options say what to write a job file for. Only Source is required.
type Options struct {
	Source             string
	Job, Kind, Command string
	DockerConfig       string // path of the config.json with the user's registry logins
	// AskCommand is called if the source does not say which command starts it. If it is nil, Write guesses, and warns.
	AskCommand func() string
}

// Result describes a job file.
type Result struct {
	File     string   `json:"file"`
	Archive  string   `json:"archive,omitempty"` // of a directory that is too large for the spec
	Job      string   `json:"job"`
	Kind     string   `json:"kind"`
	Command  string   `json:"command,omitempty"`
	Image    string   `json:"image,omitempty"`
	Artifact string   `json:"artifact,omitempty"` // URI that works only on this machine
	Skipped  []string `json:"skipped,omitempty"`  // files of the directory that were left out
	Warnings []string `json:"warnings,omitempty"`
}

// draft is the input of the template.
type draft struct {
	Result
	Files          []file
	Prefix         string // of the files' names in the sandbox
	Repack         string // shell command that updates Archive
	Ports          []port
	HealthPort     string // a name in Ports, or the number of a port that the program always uses
	Before         string // the command of update.before
	Setup          []string
	HasPipPrograms bool
	IsSlowPEX      bool // it runs pex's bootstrap code at every start
	Volumes        []volume
}

// Write writes NAME.yaml into the working directory. It overwrites nothing, and leaves nothing behind if it fails.
func Write(ctx context.Context, o Options) (*Result, error) {
	d := &draft{Result: Result{Job: o.Job, Kind: o.Kind, Command: o.Command}}
	if err := d.describe(ctx, o); err != nil {
		return nil, err
	}
	text, err := d.render()
	if err != nil {
		return nil, err
	}
	if err := create(d.File, func(w io.Writer) error {
		if _, err := w.Write(text); err != nil {
			return err
		}
		if _, err := config.Read([]string{d.File}, config.Options{}); err != nil {
			return fmt.Errorf("the job would not be valid, so nothing was written:\n%w", err)
		}
		if d.Archive == "" {
			return nil
		}
		return create(d.Archive, d.pack)
	}); err != nil {
		return nil, err
	}
	if d.Artifact != "" && os.Geteuid() == 0 && !isWorldReadable(cmp.Or(d.Archive, o.Source)) {
		d.warnf("`perigee dev` as root runs tasks as nobody, who cannot read %s: make it and its directory "+
			"readable and start `perigee dev` there, or run `perigee dev --user root`", cmp.Or(d.Archive, o.Source))
	}
	return &d.Result, nil
}

func (d *draft) describe(ctx context.Context, o Options) error {
	info, err := os.Stat(o.Source)
	switch {
	case errors.Is(err, fs.ErrNotExist) && strings.Contains(path.Base(o.Source), ":"):
		d.describeImage(ctx, o)
		return ctx.Err()
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s: %w; for an image, add its tag, as in nginx:1.27", o.Source, fs.ErrNotExist)
	case err != nil:
		return err
	case info.IsDir():
		err = d.describeDirectory(ctx, o.Source, o.AskCommand)
	case matchesAny([]string{"Dockerfile*", "*.Dockerfile", "Containerfile"}, info.Name()):
		err = d.describeDockerfile(o.Source)
	case matchesAny([]string{"*compose*.y*ml"}, info.Name()):
		return fmt.Errorf("%s is a Compose file: pass the image or Dockerfile of each service instead", o.Source)
	default:
		err = d.describePEX(o.Source)
	}
	if d.Image == "" && portVariable().MatchString(d.Command) {
		d.listen()
	}
	d.Kind = cmp.Or(d.Kind, "batch") // a program that exits would fail a service's deploy
	return err
}

var (
	portVariable = lazyregexp.New(`(\$\{?|["']|env\.)PORT(_HTTP)?\b`)
	notInName    = lazyregexp.New(`[^a-z0-9]+`)
	plainWord    = lazyregexp.New(`^[\w./][\w./-]*$`)
	plainScalar  = lazyregexp.New(`^[\w./]([\w./$@= -]|:[\w/])*\w$`)
)

// listen gives the job a port, and makes it a service unless the user chose a kind.
func (d *draft) listen() {
	d.Kind, d.Ports, d.HealthPort = cmp.Or(d.Kind, "service"), []port{{Name: "http"}}, "http"
}

// nameAfter names the job, unless the user did, and its file.
func (d *draft) nameAfter(source string) {
	d.Job = cmp.Or(d.Job, "demo/devel/"+toName(source, "app"))
	d.File = path.Base(d.Job) + ".yaml"
}

func toName(text, fallback string) string {
	name := notInName().ReplaceAllString(strings.ToLower(text), "-")
	return cmp.Or(strings.Trim(name[:min(len(name), 63)], "-"), fallback)
}

func (d *draft) warnf(format string, args ...any) {
	d.Warnings = append(d.Warnings, fmt.Sprintf(format, args...))
}

//go:embed job.yaml.tmpl
var jobTemplate string

func (d *draft) render() ([]byte, error) {
	var text bytes.Buffer
	t := template.Must(template.New("").Funcs(template.FuncMap{"quote": quoteYAML}).Parse(jobTemplate))
	err := t.Execute(&text, d)
	return text.Bytes(), err
}

// quoteYAML returns a scalar in which no variable of the job file is expanded.
func quoteYAML(text string) string {
	if plainScalar().MatchString(text) && !strings.EqualFold(text, "null") {
		return text
	}
	return strconv.Quote(strings.ReplaceAll(text, "${", "$${"))
}

func quoteShell(word string) string {
	if plainWord().MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// fileURI returns the URI of a local artifact.
func fileURI(name string) string {
	if name = filepath.Clean(name); filepath.IsLocal(name) {
		name = "./" + name
	}
	return "file://" + (&url.URL{Path: name}).EscapedPath()
}

// create writes a new file, and removes it if write fails.
func create(name string, write func(io.Writer) error) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s: %w, and is never overwritten: move it, or choose another name with --job",
			name, fs.ErrExist)
	}
	if err != nil {
		return err
	}
	if err := cmp.Or(write(f), f.Close()); err != nil {
		return errors.Join(err, os.Remove(name))
	}
	return nil
}

func isWorldReadable(name string) bool {
	name, err := filepath.Abs(name)
	for need := fs.FileMode(0o004); err == nil && name != "/"; name, need = filepath.Dir(name), 0o001 {
		if info, err := os.Stat(name); err != nil || info.Mode()&need == 0 {
			return false
		}
	}
	return true
}

// summarize lists the first few names.
func summarize(names []string) string {
	const shown = 8
	if len(names) > shown {
		names = append(slices.Clone(names[:shown]), fmt.Sprintf("and %d more", len(names)-shown))
	}
	return strings.Join(names, ", ")
}
