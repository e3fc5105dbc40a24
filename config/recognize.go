package config

import (
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// This file distinguishes job files from the YAML of other tools. A field name alone proves nothing: pipelines have
// jobs and pool, Compose has include, and linters have extends. A job file with one mistake must still be recognized,
// so each sign is enough by itself.

// fileRole classifies a YAML file in a directory.
type fileRole int

const (
	roleForeign  fileRole = iota
	roleTemplate          // has the fields of a job, but names none
	roleJobs              // has jobs or pools, or is meant to
)

var (
	jobFields = slices.Concat(jobFileFieldNames, strict.Names(reflect.TypeFor[api.Spec](), "json"))
	jobKinds  = []api.Kind{api.KindService, api.KindBatch, api.KindCron, api.KindWorkflow}
	// qualifiedName matches team/name and team/stage/name, also with variables.
	qualifiedName = lazyregexp.New(`^[\w${}-]+(/[\w.${}-]+){1,2}$`)
	// anyKey matches every file that is worth parsing.
	anyKey = lazyregexp.New(`(job|jobs|include|extends|kind|pool|slots)["']?\s*:`)
	// jobLine matches the lines that identify a job file which cannot be parsed.
	jobLine = lazyregexp.New(`(?m)^job\s*:[ \t]*["']?[\w$\[]|(^pool|^[ \t]*- job|^\{\s*job|"job")\s*:\s*["']?[\w${}-]+/|` +
		`^kind\s*:\s*["']?(service|batch|cron|workflow)["']?\s*(#|$)`)
	// referenceLines matches an include or extends in such a file, and yamlPath the paths in it.
	referenceLines = lazyregexp.New(`(?m)^(include|extends)\s*:.*(\n[ \t-].*)*`)
	yamlPath       = lazyregexp.New(`[\w./-]+\.ya?ml`)
)

func hasAny(doc *strict.Node, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return doc.Field(name) != nil })
}

// textOf returns the text of a scalar field, or "".
func textOf(doc *strict.Node, name string) string {
	if n := doc.Field(name); n != nil && n.Scalar() {
		return n.Text
	}
	return ""
}

func isYAML(path string) bool { return filepath.Ext(path) == ".yaml" || filepath.Ext(path) == ".yml" }

// recognizer finds the roles of files. It keeps only job files in the session, so that others count against no limit
// unless a job extends them.
type recognizer struct {
	*session
	known map[string]bool     // resolved paths that had jobs or pools before
	roles map[string]fileRole // by resolved path
	depth int
}

// roleOf returns the role of a file. One that cannot be read counts as a job file, so that loading it reports why.
func (r *recognizer) roleOf(path string) fileRole {
	abs, allowed := r.resolve(path)
	if !allowed || r.depth > maxNested || !r.budget.charge(0) {
		return roleJobs
	}
	if role, ok := r.roles[abs]; ok {
		return role
	}
	r.roles[abs] = roleJobs // if it refers to itself
	r.depth++
	role := r.classify(path, r.known[abs])
	r.depth--
	if src := r.sources[abs]; src != nil && role != roleJobs {
		r.evict(src)
	}
	r.roles[abs] = role
	return role
}

func (r *recognizer) classify(path string, known bool) fileRole {
	data, err := readFile(path)
	if err != nil {
		return roleJobs
	}
	if len(data) > maxFile {
		return r.roleOfText(path, data[:4<<10], known)
	}
	if text, err := strict.ToUTF8(data); err == nil && !known && !anyKey().Match(text) {
		return roleForeign
	}
	src, readErr := r.read(path)
	if readErr != nil {
		return roleJobs
	}
	if src.docs == nil && src.err != nil {
		return r.roleOfText(path, src.data, known)
	}
	role := roleForeign
	for _, doc := range src.docs {
		role = max(role, r.roleOfDocument(path, doc))
	}
	return role
}

// roleOfText returns the role of a file that cannot be parsed.
func (r *recognizer) roleOfText(path string, text []byte, known bool) fileRole {
	if known || jobLine().Match(text) {
		return roleJobs
	}
	for _, target := range yamlPath().FindAll(referenceLines().Find(text), 100) {
		if role, _ := r.roleOfTarget(path, string(target)); role != roleForeign {
			return roleJobs
		}
	}
	return roleForeign
}

func (r *recognizer) roleOfDocument(path string, doc *strict.Node) fileRole {
	onlyJobFields := !slices.ContainsFunc(doc.Fields, func(f strict.Field) bool {
		return !slices.Contains(jobFields, f.Name)
	})
	jobs := doc.Field("jobs")
	switch {
	case namesJob(doc), namesPool(doc), r.refersToJobs(path, doc, onlyJobFields):
		return roleJobs
	case jobs != nil && slices.ContainsFunc(jobs.Items, func(n *strict.Node) bool { return namesJob(n) || hasKind(n) }):
		return roleJobs
	case !hasKind(doc):
		return roleForeign
	case hasAny(doc, "job", "jobs"), qualifiedName().MatchString(textOf(doc, "name")):
		return roleJobs
	case onlyJobFields:
		return roleTemplate
	case hasAny(doc, "command", "tasks", "resources"): // the unknown field may be a misspelled job
		return roleJobs
	}
	return roleForeign
}

func hasKind(doc *strict.Node) bool {
	return slices.Contains(jobKinds, api.Kind(textOf(doc, "kind"))) && !hasAny(doc, "apiVersion")
}

func namesJob(doc *strict.Node) bool {
	name := textOf(doc, "job")
	return qualifiedName().MatchString(name) || name != "" && hasAny(doc, "kind", "command", "tasks", "extends")
}

func namesPool(doc *strict.Node) bool {
	if !declaresPool(doc) {
		return false
	}
	if textOf(doc, "pool") != "" && textOf(doc, "slots") != "" {
		return true
	}
	// One of the two is missing or misspelled.
	return len(doc.Fields) <= 3 && slices.ContainsFunc(doc.Fields, func(f strict.Field) bool {
		return qualifiedName().MatchString(f.Value.Text) && strict.Nearest(f.Name, []string{"pool", "name"}) != ""
	})
}

// refersToJobs reports whether a document includes or extends a Perigee file. If the document has only fields of job
// files, a reference to a missing file counts too.
func (r *recognizer) refersToJobs(path string, doc *strict.Node, onlyJobFields bool) bool {
	for _, field := range []string{"include", "extends"} {
		if doc.Field(field) == nil {
			continue
		}
		for _, n := range asList(doc.Field(field)) {
			role, exists := r.roleOfTarget(path, n.Text)
			if role != roleForeign || !exists && onlyJobFields && isYAML(n.Text) && !strings.Contains(n.Text, ":") {
				return true
			}
		}
	}
	return false
}

// roleOfTarget returns the role of a file that the one at path refers to.
func (r *recognizer) roleOfTarget(path, target string) (role fileRole, exists bool) {
	if !r.budget.charge(0) {
		return roleJobs, false
	}
	if target = filepath.FromSlash(target); !filepath.IsAbs(target) {
		target = filepath.Join(filepath.Dir(path), target)
	}
	if abs, allowed := r.resolve(target); !allowed || checkRegular(abs) != nil {
		return roleForeign, false
	}
	return r.roleOf(target), true
}
