package config

import (
	"cmp"
	"fmt"
	"net/url"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/nearest"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
)

// builder builds one job for one stage.
type builder struct {
	*unit
	stage         string
	vars          map[string]*variable
	names         []string // in declaration order
	inJob         bool     // whether the job field is being expanded
	key           string   // team/stage/name, empty until known
	notes         map[strict.Position][]string
	reported      map[strict.Position]bool // values with a problem already reported
	problems      []jobProblem
	warnings      []string
	expanding     []string // variables being expanded
	visited       int
	expandedBytes int // bytes of expanded text
	sums          []Checksum
	stored        []Stored // see Options.Recall
}

// jobProblem is a problem in a job.
type jobProblem struct {
	strict.Problem
	where   string // origin of a value that is in no file: "--set replicas=two"
	context []string
}

func (b *builder) fail(at strict.Position, path, format string, args ...any) *jobProblem {
	message := fmt.Sprintf(format, args...)
	if !b.budget.charge(decodeCost + len(path) + len(message)) {
		return new(jobProblem)
	}
	b.problems = append(b.problems, jobProblem{Problem: strict.Problem{Path: path, Message: message, At: at}})
	return &b.problems[len(b.problems)-1]
}

// build returns the job, or nil after reporting all its problems.
func (b *builder) build(tree *strict.Node) *Job {
	b.declare(field(tree, "variables"))
	b.resolveKey(field(tree, "job"), field(tree, "name"))
	if b.key != "" && len(b.problems) == 0 && b.opts.Only != nil && !b.opts.Only(b.key) {
		b.unselected++
		return nil
	}
	b.recall()
	for _, name := range b.names {
		b.resolveVariable(name)
	}
	confirm := b.parseConfirm(field(tree, "confirm"))
	defaults := field(tree, "defaults")
	tree = b.applyTaskDefaults(b.dropMisspelled(without(tree, append([]string{"job"}, jobFileFieldNames...)...)),
		defaults)
	tree = b.expand(tree, nil)
	if b.budget.exceeded {
		return nil // tree may still share nodes with other jobs
	}
	if b.key != "" {
		at := field(b.layer, "job").At
		tree.Fields = append(
			[]strict.Field{{Name: "job", At: at, Value: &strict.Node{Kind: strict.String, Text: b.key, At: at}}},
			tree.Fields...)
	}
	b.extractChecksums(tree, nil, "")
	if tasks := field(tree, "tasks"); tasks != nil && tasks.Kind == strict.Map {
		for _, f := range tasks.Fields {
			b.extractChecksums(f.Value, (&fieldPath{name: "tasks"}).field(f.Name), f.Name)
		}
	}
	cost := jobCost(tree)
	if !b.budget.charge(cost) {
		return nil
	}
	spec, problems := cmp.Or(b.specs, new(api.SpecDecoder)).Decode(tree)
	for _, p := range problems {
		if !b.reported[p.At] && (p.Path != "job" || b.key != "" || field(b.layer, "job") == nil) {
			// A job file also accepts fields that are not in a spec.
			p.Message = strings.Replace(p.Message, "; known here: job,",
				"; known here: "+strings.Join(jobFileFieldNames, ", ")+", job,", 1)
			b.problems = append(b.problems, jobProblem{Problem: p})
		}
	}
	if len(b.problems) > 0 {
		b.report()
		return nil
	}
	b.budget.scoped -= cost
	b.budget.retain(cost)
	for _, c := range b.sums {
		c.target(spec).SHA256 = ""
	}
	_, stage, _, _ := api.ParseJobKey(spec.Job)
	job := &Job{Spec: *spec, File: b.src.name, Line: b.at.Line, Stage: stage, Checksums: b.sums, at: b.at}
	job.Warnings = b.warnings
	if b.opts.root == "" { // a repository gives its files no values
		job.Values = b.values()
	}
	job.Confirm = slices.Contains(api.DefaultProductionStages(), stage)
	if confirm != nil {
		job.Confirm, job.ConfirmSet = *confirm, true
	}
	return job
}

// report adds the problems to the session, beginning with those in the job's own file.
func (b *builder) report() {
	rank := func(p jobProblem) int {
		if p.At.File == b.src.name {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(b.problems, func(x, y jobProblem) int {
		return cmp.Or(cmp.Compare(rank(x), rank(y)), cmp.Compare(x.At.File, y.At.File),
			cmp.Compare(x.At.Line, y.At.Line), cmp.Compare(x.At.Column, y.At.Column))
	})
	for _, p := range b.problems {
		if !b.budget.charge(0) {
			return
		}
		if p.More > 0 {
			b.omitted += p.More
			continue
		}
		problem := b.problem(p.Problem)
		if p.where != "" {
			problem.Where = p.where
		}
		problem.Context = append(p.context, b.notes[p.At]...)
		if base, ok := b.overlaid[p.At]; ok {
			problem.Context = append(problem.Context, fmt.Sprintf("overrides %s:%d", base.File, base.Line))
		}
		problem.Context = append(problem.Context, b.trail.chain(p.At.File)...)
		problem.jobs = []string{b.key}
		b.add(problem)
	}
}

// dropMisspelled reports and removes misspelled job file fields. Misspelled spec fields are reported when the spec is
// read.
func (b *builder) dropMisspelled(tree *strict.Node) *strict.Node {
	specNames := strict.Names(reflect.TypeFor[api.Spec](), "json")
	for _, f := range tree.Fields {
		if !b.budget.charge(0) || slices.Contains(specNames, f.Name) || strict.Nearest(f.Name, specNames) != "" {
			continue
		}
		if near := strict.Nearest(f.Name, jobFileFieldNames); near != "" {
			b.fail(f.At, f.Name, "unknown field %q: did you mean %q?", strict.Shorten(f.Name), near)
			tree = without(tree, f.Name)
		}
	}
	return tree
}

// parseConfirm returns the value of the confirm field, or nil if it is missing or invalid.
func (b *builder) parseConfirm(n *strict.Node) *bool {
	if n == nil {
		return nil
	}
	n = b.expand(n, &fieldPath{name: "confirm"})
	if n.Kind != strict.Bool {
		if !b.reported[n.At] {
			b.fail(n.At, "confirm", "wants true or false, not %s", n.Describe())
		}
		return nil
	}
	yes := strings.EqualFold(n.Text, "true")
	return &yes
}

// resolveKey determines the job's key, and the variables team, stage and name from it.
func (b *builder) resolveKey(job, name *strict.Node) {
	if b.stage != "" {
		b.vars["stage"] = builtIn("stage", b.stage)
	}
	if name != nil {
		if n := b.expandText(name, &fieldPath{name: "name"}); n != nil {
			b.vars["name"] = builtIn("name", n.Text)
		}
	}
	if job == nil {
		return // reported when the spec is read
	}
	before := len(b.problems)
	b.inJob = true
	key := b.expandText(job, &fieldPath{name: "job"})
	b.inJob = false
	if key == nil || len(b.problems) > before {
		return
	}
	parts := strings.Split(key.Text, "/")
	switch {
	case b.stage != "" && len(parts) == 2:
		parts = []string{parts[0], b.stage, parts[1]}
	case b.stage != "" && len(parts) == 3 && parts[1] != b.stage:
		b.fail(job.At, "job", "%q includes a stage, but the file has stages, of which --stage chooses one: write %s/%s",
			strict.Shorten(key.Text), parts[0], parts[2])
		return
	case b.stage == "" && len(parts) == 2:
		b.fail(job.At, "job", "%q is not a job: write it as team/stage/name, or as team/name with stages",
			strict.Shorten(key.Text))
		return
	case b.stage == "" && len(parts) == 3 && b.opts.Stage != "" && b.opts.Stage != parts[1]:
		b.fail(job.At, "job", "there is no stage %q: the file has no field stages, and describes only %s",
			strict.Shorten(b.opts.Stage), strict.Shorten(key.Text))
	}
	b.key = strings.Join(parts, "/")
	if len(parts) != 3 {
		return // reported when the spec is read
	}
	if given := b.vars["name"]; given != nil && given.result.Text != parts[2] {
		b.fail(name.At, "name", "has no effect unless the field job uses it, as in job: %s/${name}", parts[0])
	}
	for i, name := range []string{"team", "stage", "name"} {
		b.vars[name] = builtIn(name, parts[i])
	}
}

// expandText expands a value that must be a string. It returns nil if it cannot.
func (b *builder) expandText(n *strict.Node, p *fieldPath) *strict.Node {
	out := n
	if n.Kind == strict.String {
		out = b.expandString(n, p)
	}
	if b.reported[out.At] {
		return nil
	}
	if !out.Scalar() {
		b.fail(n.At, p.String(), "wants a string, not %s", out.Describe())
		return nil
	}
	return out
}

// applyTaskDefaults merges each task of a workflow over defaults. Tasks that run another job get only retries and
// priority.
func (b *builder) applyTaskDefaults(tree, defaults *strict.Node) *strict.Node {
	tasks := field(tree, "tasks")
	switch {
	case defaults == nil:
		return tree
	case tasks == nil || tasks.Kind != strict.Map:
		b.fail(defaults.At, "defaults", "does not apply: only the tasks of a workflow have defaults")
		return tree
	case defaults.Kind != strict.Map:
		b.fail(defaults.At, "defaults", "wants a map with the fields of a task, not %s", defaults.Describe())
		return tree
	}
	runDefaults := &strict.Node{Kind: strict.Map, At: defaults.At}
	for _, f := range defaults.Fields {
		if f.Name == "retries" || f.Name == "priority" {
			runDefaults.Fields = append(runDefaults.Fields, f)
		}
	}
	filled := *tasks
	filled.Fields = slices.Clone(tasks.Fields)
	for i, f := range filled.Fields {
		base := defaults
		if field(f.Value, "run") != nil {
			base = runDefaults
		}
		if f.Value.Kind == strict.Map {
			filled.Fields[i].Value = b.overlay(base, f.Value, levelValue)
		}
	}
	return tree.With("tasks", &filled)
}

// extractChecksums moves the sha256_from of each artifact to b.sums. tree is the job, or a workflow task.
func (b *builder) extractChecksums(tree *strict.Node, parent *fieldPath, task string) {
	list := field(tree, "artifacts")
	if list == nil || list.Kind != strict.List {
		return
	}
	for i, a := range list.Items {
		if a.Kind != strict.Map || b.budget.exceeded {
			continue
		}
		at := &fieldPath{parent: parent.field("artifacts"), item: i + 1}
		uri := field(a, "uri")
		if uri != nil && uri.Kind == strict.String {
			b.vars["uri"] = builtIn("uri", uri.Text)
		}
		list.Items[i] = b.extractChecksum(Checksum{Task: task, Artifact: i}, a, at)
		delete(b.vars, "uri")
	}
}

// extractChecksum removes sha256_from from an artifact and records the URL.
func (b *builder) extractChecksum(sum Checksum, a *strict.Node, at *fieldPath) *strict.Node {
	for i, f := range a.Fields {
		if f.Name != checksumField && isChecksumField(f.Name) {
			b.fail(f.At, at.field(f.Name).String(), "unknown field %q: did you mean %q?",
				strict.Shorten(f.Name), checksumField)
			a.Fields[i].Name = checksumField
		}
	}
	from := field(a, checksumField)
	if from == nil {
		return without(a, checksumField)
	}
	path := at.field(checksumField)
	if field(a, "sha256") != nil {
		b.fail(from.At, path.String(), "duplicates sha256: leave out one of them")
		a = without(a, "sha256")
	}
	a = without(a, checksumField)
	urlNode := b.expandText(from, path)
	if urlNode == nil {
		b.reported[from.At] = true
	} else if problem := checkChecksumURL(urlNode.Text); problem != "" {
		b.fail(from.At, path.String(), "%q %s", strict.Shorten(secret.MaskURL(urlNode.Text)), problem)
	} else {
		p := b.problem(strict.Problem{Path: path.String(), At: from.At})
		p.Context = b.trail.chain(from.At.File)
		sum.URL, sum.location = urlNode.Text, p
		b.budget.retain(problemCost(p) + len(sum.URL))
		b.sums = append(b.sums, sum)
	}
	// Any valid checksum lets the other fields be checked.
	a.Fields = append(a.Fields, strict.Field{Name: "sha256", At: from.At,
		Value: &strict.Node{Kind: strict.String, Text: strings.Repeat("0", 64), At: from.At}})
	return a
}

// isChecksumField reports whether an artifact field is sha256_from or a misspelling of it.
func isChecksumField(name string) bool {
	return name == checksumField || nearest.Name(name, []string{"sha256", checksumField}) == checksumField
}

// absoluteURI resolves a relative file:// URI against dir, the directory of the file that contains it. It
// returns any other URI unchanged.
func absoluteURI(uri, dir string) string {
	rest, isFile := strings.CutPrefix(uri, "file://")
	if !isFile || !strings.HasPrefix(rest, "./") && !strings.HasPrefix(rest, "../") {
		return uri
	}
	path, err := url.PathUnescape(rest)
	if err != nil {
		return uri // reported when the URI is checked
	}
	abs, err := filepath.Abs(filepath.Join(dir, filepath.FromSlash(path)))
	if err != nil {
		return uri
	}
	return (&url.URL{Scheme: "file", Path: filepath.ToSlash(abs)}).String()
}
