package config

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/internal/userregexp"
)

// jobFileFields are the fields that job files have in addition to those of a spec. The type only provides
// names and the JSON Schema: session reads the fields from the tree.
type jobFileFields struct {
	// Templates that this file extends: a path, or several, of which later ones override
	// earlier ones. Paths are relative to the directory of this file.
	Extends filePaths `yaml:"extends"`
	// Job files whose jobs to take, in order: a path, or several. The document must not have
	// any other field.
	Include filePaths `yaml:"include"`
	// Several jobs, in order. Each entry overrides the rest of the document.
	Jobs []jobLayer `yaml:"jobs"`
	// Name of the job, if job contains ${name}.
	Name string `yaml:"name"`
	// Overrides by stage. --stage chooses a stage, which overrides everything else.
	Stages map[string]stageLayer `yaml:"stages"`
	// Values that ${name} inserts, by name: a value, or a map with type, required, default,
	// pattern, values and description.
	Variables map[string]declared `yaml:"variables"`
	// Default fields of a workflow's tasks. Tasks with `run` take only retries and priority from here.
	Defaults taskDefaults `yaml:"defaults"`
	// Whether `perigee deploy` asks for confirmation. By default it does in the cluster's production stages.
	Confirm bool `yaml:"confirm"`
}

type (
	filePaths  []string // a single path may stand for a list
	jobLayer   struct{} // accepts all fields except topOnly
	stageLayer struct{} // accepts all fields except notInStage

	taskDefaults struct{} // accepts the fields of a task
)

var (
	jobFileFieldNames = strict.Names(reflect.TypeFor[jobFileFields](), "yaml")
	topOnly           = []string{"extends", "include", "jobs"}
	notInStage        = []string{"extends", "include", "jobs", "stages", "job", "name"}
)

var (
	stageName    = lazyregexp.New(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
	variableName = lazyregexp.New(api.VariableName)
)

// shapeChecker checks the fields that only job files have, right after parsing.
type shapeChecker struct {
	file     file
	patterns *userregexp.Budget
	problems []Problem
}

func (c *shapeChecker) fail(at strict.Position, path, format string, args ...any) {
	if len(c.problems) < strict.MaxProblems {
		c.problems = append(c.problems,
			c.file.problem(strict.Problem{Path: path, Message: fmt.Sprintf(format, args...), At: at}))
	}
}

// failType reports that n has the wrong type.
func (c *shapeChecker) failType(n *strict.Node, path, wanted string) {
	if n.Kind == strict.Null {
		c.fail(n.At, path, "is empty: it wants %s; leave it out if it is not needed", wanted)
		return
	}
	c.fail(n.At, path, "wants %s, not %s", wanted, n.Describe())
}

func (c *shapeChecker) checkDocument(doc *strict.Node) {
	c.checkDuplicateKeys(doc, "")
	if doc.Kind != strict.Map || declaresPool(doc) {
		return // checked when the document is read as a job or pool
	}
	if extends := doc.Field("extends"); extends != nil {
		c.checkPaths(extends, "extends")
	}
	if include := doc.Field("include"); include != nil {
		c.checkPaths(include, "include")
		for _, f := range doc.Fields {
			if f.Name != "include" {
				c.fail(f.At, f.Name, "cannot be combined with include: start another document with ---")
				break
			}
		}
	}
	if jobs := doc.Field("jobs"); jobs != nil {
		c.checkJobs(jobs)
	}
	c.checkLayer(doc, "")
}

// checkDuplicateKeys reports fields that occur twice in a map.
func (c *shapeChecker) checkDuplicateKeys(n *strict.Node, path string) {
	lines := make(map[string]int, len(n.Fields))
	for _, f := range n.Fields {
		if first, dup := lines[f.Name]; dup {
			c.fail(f.At, strict.Join(path, f.Name), "is given twice: it is on line %d already", first)
		}
		lines[f.Name] = f.At.Line
		if f.Value.Kind >= strict.List {
			c.checkDuplicateKeys(f.Value, strict.Join(path, f.Name))
		}
	}
	for i, item := range n.Items {
		if item.Kind >= strict.List {
			c.checkDuplicateKeys(item, strict.Index(path, i))
		}
	}
}

// checkPaths checks a path or a list of paths.
func (c *shapeChecker) checkPaths(n *strict.Node, path string) {
	if n.Kind == strict.List && len(n.Items) > 100 {
		c.fail(n.At, path, "has %d entries: at most 100 are allowed", len(n.Items))
		return
	}
	for i, item := range asList(n) {
		if item.Kind != strict.String || item.Text == "" {
			at := path
			if n.Kind == strict.List {
				at = strict.Index(path, i)
			}
			c.failType(item, at, "the path of a file")
		}
	}
}

// asList returns the items of a list, or n itself if it is not a list.
func asList(n *strict.Node) []*strict.Node {
	if n.Kind == strict.List {
		return n.Items
	}
	return []*strict.Node{n}
}

func (c *shapeChecker) checkJobs(n *strict.Node) {
	if n.Kind != strict.List {
		c.failType(n, "jobs", "a list of jobs")
		return
	}
	if len(n.Items) == 0 {
		c.fail(n.At, "jobs", "is empty: it wants a list of jobs")
	}
	for i, item := range n.Items {
		path := strict.Index("jobs", i)
		if item.Kind != strict.Map {
			c.failType(item, path, "a map with what is different in this job")
			continue
		}
		for _, f := range item.Fields {
			if slices.Contains(topOnly, f.Name) {
				c.fail(f.At, strict.Join(path, f.Name),
					"belongs at the top level of the document, where it applies to all jobs")
			}
		}
		c.checkLayer(item, path)
	}
}

// checkLayer checks the fields allowed both at the top of a document and in an entry of jobs.
func (c *shapeChecker) checkLayer(n *strict.Node, path string) {
	if v := n.Field("variables"); v != nil {
		c.checkVariables(v, strict.Join(path, "variables"))
	}
	if name := n.Field("name"); name != nil && !name.Scalar() && !isExplicitNull(name) {
		c.failType(name, strict.Join(path, "name"), "a job's name")
	}
	if job := n.Field("job"); job != nil && job.Kind != strict.String && !isExplicitNull(job) {
		c.failType(job, strict.Join(path, "job"), "a job's name")
	}
	stages := n.Field("stages")
	switch {
	case stages == nil || isExplicitNull(stages):
		return
	case stages.Kind == strict.Map && len(stages.Fields) == 0:
		c.fail(stages.At, strict.Join(path, "stages"), "is empty: it wants what is different in each stage")
		return
	case stages.Kind != strict.Map:
		c.failType(stages, strict.Join(path, "stages"), "a map with what is different in each stage")
		return
	case len(stages.Fields) > maxStages:
		c.fail(stages.At, strict.Join(path, "stages"), "has %d entries: at most %d are allowed",
			len(stages.Fields), maxStages)
		return
	}
	for _, f := range stages.Fields {
		c.checkStage(f, strict.Join(strict.Join(path, "stages"), f.Name))
	}
}

func (c *shapeChecker) checkStage(f strict.Field, path string) {
	if !stageName().MatchString(f.Name) {
		c.fail(f.At, path, "%q must be 1 to 63 lower-case letters, digits and inner hyphens", strict.Shorten(f.Name))
	}
	if f.Value.Kind == strict.Null {
		return // no overrides, or no such stage
	}
	if f.Value.Kind != strict.Map {
		c.failType(f.Value, path, "a map with what is different in this stage")
		return
	}
	for _, inner := range f.Value.Fields {
		if slices.Contains(notInStage, inner.Name) {
			c.fail(inner.At, strict.Join(path, inner.Name), "cannot differ by stage: put it next to stages")
		}
	}
	if v := f.Value.Field("variables"); v != nil {
		c.checkVariables(v, strict.Join(path, "variables"))
	}
}
