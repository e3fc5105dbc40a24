package migrate

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Job is a job of the old scheduler.
type Job struct {
	From string // its name in the old scheduler
	Spec *api.Spec
	// Notes lists the differences from the original job.
	Notes []Note
	// Rank orders the jobs that must be deployed one after the other, from 1. It starts the name of the file.
	Rank int
	File string // set by Write, relative to its directory
}

// Urgency is the action that a note calls for.
type Urgency int

// The urgencies of notes, the most urgent first.
const (
	Missing Urgency = iota // a feature of the original job has no equivalent
	Decide                 // the user has to decide
	Prepare                // the cluster needs something, without which a deploy is rejected or does not finish
	Changed                // it works, with a difference
	Ignored                // a setting that Perigee does not need
)

// Note is a difference between a translated job and its original.
type Note struct {
	Urgency
	Subject, Detail string
}

// NeedsAttention reports whether the job may not run as before until the user acts.
func (n Note) NeedsAttention() bool { return n.Urgency <= Prepare }

// BlocksDeploy reports whether the note needs attention, and a deploy would not reveal the problem.
func (n Note) BlocksDeploy() bool { return n.Urgency <= Decide }

// AddNote adds a note.
func (j *Job) AddNote(u Urgency, subject, format string, args ...any) {
	j.Notes = append(j.Notes, Note{u, subject, fmt.Sprintf(format, args...)})
}

const (
	// templateFile is in a directory of its own, because it is not a job: `perigee validate *.yaml` checks the other
	// files.
	templateFile = "templates/common.yaml"
	reportFile   = "REPORT.md"
)

// Write writes a job file for each job, a template with their common fields, and a report. The directory must be empty
// or missing. It returns how many jobs need a decision or lack a feature.
func Write(dir, from string, jobs []*Job) (unresolved int, err error) {
	if entries, err := os.ReadDir(dir); err == nil && len(entries) > 0 {
		return 0, fmt.Errorf("%s is not empty: name another directory, or remove it", dir)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	slices.SortFunc(jobs, func(a, b *Job) int {
		return cmp.Or(cmp.Compare(a.Rank, b.Rank), cmp.Compare(a.Spec.Job, b.Spec.Job))
	})
	trees := make([]*strict.Node, len(jobs))
	for i, j := range jobs {
		if trees[i], err = jobTree(j); err != nil {
			return 0, err
		}
	}
	files := map[string]string{}
	template := extractTemplate(trees)
	if template != nil {
		files[templateFile] = "# What most of the jobs have in common.\n" + config.RenderTree(template)
	}
	for i, j := range jobs {
		if template != nil { // after the job's name
			trees[i].Fields = slices.Insert(trees[i].Fields, 1,
				strict.Field{Name: "extends", Value: &strict.Node{Kind: strict.String, Text: templateFile}})
		}
		j.File = uniqueFileName(j, jobs[len(jobs)-1].Rank, files)
		files[j.File] = config.RenderTree(trees[i])
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return 0, err
	}
	for name, text := range files {
		if err := os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o755); err != nil {
			return 0, err
		}
		if err := os.WriteFile(filepath.Join(dir, name), placeholder().ReplaceAll([]byte(text), []byte("$${$1}")),
			0o644); err != nil {
			return 0, err
		}
	}
	for _, j := range jobs {
		j.verify(filepath.Join(dir, j.File))
		j.reportRole()
	}
	reportDedications(jobs)
	text, unresolved := renderReport(from, jobs)
	return unresolved, os.WriteFile(filepath.Join(dir, reportFile), []byte(text), 0o644)
}

// uniqueFileName returns an unused name for a job's file: a/b-c/d and a-b/c/d would otherwise collide.
func uniqueFileName(j *Job, maxRank int, taken map[string]string) string {
	name := strings.ReplaceAll(j.Spec.Job, "/", "-")
	if j.Rank > 0 {
		digits := max(2, len(strconv.Itoa(maxRank))) // files are deployed in the order of their names
		name = fmt.Sprintf("%0*d-%s", digits, j.Rank, name)
	}
	path := name + ".yaml"
	for n := 2; taken[path] != ""; n++ {
		path = fmt.Sprintf("%s-%d.yaml", name, n)
	}
	return path
}

// checksumField is the job file field with the URL of an artifact's checksum.
const checksumField = "sha256_from"

// buildExtension matches the end of a URL that names a build, as /app.zip, ?file=app.zip and &extension=zip do.
var buildExtension = lazyregexp.New(`[.=](?:tar|t?gz|t?bz2|t?xz|zip|[jw]ar|pex|sh|py)$`)

// checksumURL returns the URL of the file with an artifact's checksum. It keeps the query, which may have a token.
func checksumURL(uri string) string {
	pathEnd := strings.IndexAny(uri, "?#")
	isNamedInQuery := pathEnd >= 0 && buildExtension().MatchString(uri) && !buildExtension().MatchString(uri[:pathEnd])
	if pathEnd < 0 || isNamedInQuery {
		pathEnd = len(uri)
	}
	return uri[:pathEnd] + ".sha256" + uri[pathEnd:]
}

// jobTree returns the fields of a job file.
func jobTree(j *Job) (*strict.Node, error) {
	canonical, err := j.Spec.Canonical()
	if err != nil {
		return nil, err
	}
	tree, err := strict.ParseJSON(canonical)
	if err != nil {
		return nil, fmt.Errorf("write %s: %w", j.Spec.Job, err)
	}
	if variables := variablesIn(string(canonical)); len(variables) > 0 { // after the job's name and kind
		tree.Fields = slices.Insert(tree.Fields, 2, declareVariables(variables))
	}
	simplify(tree, j.Spec)
	for name, task := range j.Spec.Tasks {
		simplify(tree.Field("tasks").Field(name), &task.Spec)
	}
	return tree, nil
}

// simplify rewrites the fields of a job or a workflow task as people write them.
func simplify(tree *strict.Node, spec *api.Spec) {
	simplifyPorts(tree, spec)
	if spec.Kind == api.KindWorkflow {
		removeField(tree, "resources")
	}
	if spec.Command == "" { // the image's default command runs
		removeField(tree, "command")
	}
	for name, check := range map[string]*api.Health{"health": spec.Health, "ready": spec.Ready.Check()} {
		if check != nil && check.Command != nil && check.Command.Command == "" && check.Command.Args != nil {
			removeField(tree.Field(name).Field("command"), "command")
		}
	}
	if update := tree.Field("update"); update != nil {
		simplifyBatch(update)
	}
	if artifacts := tree.Field("artifacts"); artifacts != nil {
		for i, a := range spec.Artifacts {
			if a.SHA256 == "" && !strings.HasPrefix(a.URI, "file:") {
				artifacts.Items[i].Fields = append(artifacts.Items[i].Fields, strict.Field{
					Name: checksumField, Value: &strict.Node{Kind: strict.String, Text: checksumURL(a.URI)},
				})
			}
		}
	}
}

func removeField(tree *strict.Node, name string) {
	tree.Fields = slices.DeleteFunc(tree.Fields, func(f strict.Field) bool { return f.Name == name })
}

// simplifyPorts writes ports and port_mappings as one map: ports: {http: 80}.
func simplifyPorts(tree *strict.Node, spec *api.Spec) {
	if len(spec.PortMappings) == 0 || len(spec.Ports) == 0 {
		return
	}
	ports := &strict.Node{Kind: strict.Map}
	for _, name := range spec.Ports {
		value := cmp.Or(tree.Field("port_mappings").Field(name), &strict.Node{Kind: strict.Map})
		if number := value.Field("container"); number != nil && len(value.Fields) == 1 {
			value = number
		}
		ports = ports.With(name, value)
	}
	*tree.Field("ports") = *ports
	removeField(tree, "port_mappings")
}

// simplifyBatch writes update.batch in its short form: batch: 2.
func simplifyBatch(update *strict.Node) {
	batch := update.Field("batch")
	if batch == nil {
		return
	}
	for _, item := range batch.Items {
		if _, err := strconv.Atoi(item.Text); err == nil {
			item.Kind = strict.Number
		}
	}
	if len(batch.Items) == 1 {
		*batch = *batch.Items[0]
	}
}

// verify loads a job's file as `perigee deploy` does, and adds a note for each problem, or if the result differs from
// the spec.
func (j *Job) verify(path string) {
	spec := *j.Spec
	spec.PortMappings = maps.Clone(spec.PortMappings) // the file has no empty ones
	maps.DeleteFunc(spec.PortMappings, func(_ string, m api.PortMapping) bool { return m == api.PortMapping{} })
	want, err := spec.Canonical()
	if err != nil {
		j.AddNote(Decide, "the file", "%v", err)
		return
	}
	var set []string // sets each variable to its placeholder
	for _, name := range variablesIn(string(want)) {
		set = append(set, name+"="+Variable(name))
	}
	loaded, err := config.Load(path, config.Options{Set: set})
	var configErr *config.Error
	switch {
	case errors.As(err, &configErr):
		for _, p := range configErr.Problems {
			j.AddNote(Decide, cmp.Or(p.Path, "the file"), "%s", p.Message)
		}
		return
	case err != nil:
		j.AddNote(Decide, "the file", "%v", err)
		return
	}
	if got, err := loaded[0].Spec.Canonical(); err != nil || !bytes.Equal(want, got) {
		j.AddNote(Decide, "the file", "does not match the imported job: please report this")
	}
}
