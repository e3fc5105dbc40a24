package marathon

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/migrate"
)

// maxDefinitions is how many apps, pods and jobs one import takes: as many as `perigee deploy` reads together.
const maxDefinitions = 5000

// Options control an import.
type Options struct {
	Scope string    // team/stage of all jobs
	Only  []string  // patterns for path.Match, of IDs, groups or job names; empty selects all
	Now   time.Time // for schedules that have not begun
}

// importer collects the jobs of all documents.
type importer struct {
	Options
	jobs       []*migrate.Job
	steps      []*step
	schedulers map[string]bool
	// secretSources has the paths in the old store, by the new names of secrets.
	secretSources map[string]string
	// links write the names of jobs into specs and notes, once these names are unique.
	links []func()
	// isLive is set while the document of a running scheduler is added.
	isLive bool
}

// group is what definitions inherit from the groups around them.
type group struct {
	id       string
	role     string // set by enforceRole
	findings []migrate.Finding
}

// Translate returns the jobs for the definitions in docs, and the schedulers that they are from, for the report. The
// error has a line for each malformed value, up to 20.
func Translate(docs []Document, o Options) (jobs []*migrate.Job, from string, err error) {
	var errs []string
	im := &importer{Options: o, schedulers: map[string]bool{}}
	for _, doc := range docs {
		im.isLive = doc.isLive
		im.add(value{node: doc.root, file: doc.name, errs: &errs}, group{id: "/"})
	}
	if im.isFull() {
		return nil, "", fmt.Errorf("there are more than %d apps and jobs: select some with --only", maxDefinitions)
	}
	im.assembleSteps()
	if len(errs) > 0 {
		return nil, "", errors.New(strict.ShortenMessage(strings.Join(errs, "\n")))
	}
	migrate.DeduplicateNames(im.jobs)
	for _, link := range im.links {
		link()
	}
	return im.jobs, strings.Join(slices.Sorted(maps.Keys(im.schedulers)), " and "), nil
}

func (im *importer) isFull() bool { return len(im.jobs)+len(im.steps) > maxDefinitions }

// add recognizes a value by its fields, and imports the definitions in it.
func (im *importer) add(v value, in group) {
	v.path = ""
	switch {
	case im.isFull():
	case v.node.Kind == strict.List:
		for _, item := range v.items() {
			im.add(item, in)
		}
	case v.has("containers"):
		im.addService(v, in, podSchema, (*builder).translatePod)
	case v.has("name") && !v.has("id", "cmd", "args") && v.has("command", "schedule", "parents", "container"):
		im.addStep(v, "Chronos", v.get("name"), (*step).translateChronos)
	case v.has("cmd", "args", "container"):
		im.addService(v, in, appSchema, (*builder).translateApp)
	case v.has("run") && v.has("id"):
		im.addStep(v, "Metronome", v.get("id"), (*step).translateMetronome)
	case v.has("apps", "groups", "pods"):
		im.addGroup(v, in)
	case v.has("app") || v.has("spec") && v.has("id"): // the response for one app, or the status of a pod
		im.add(v.get("app").or(v.get("spec")), in)
	case v.has("cron"):
		v.failf(`is a schedule without its Metronome job: put it into the job's file, as "schedules": [{…}]`)
	default:
		v.failf("is not a definition: an app has cmd, args or container, a group has apps, a pod has containers, " +
			"a Chronos job has name and command, and a Metronome job has id and run")
	}
}

func (im *importer) addGroup(v value, parent group) {
	g := group{id: resolveID(parent.id, v.get("id").text()), role: parent.role, findings: slices.Clone(parent.findings)}
	if v.get("enforceRole").flag(false) {
		g.role = groupRoleOf(g.id)
	}
	for _, f := range groupSchema.Check(v.encode()) {
		f.At = "group " + g.id + ": " + f.At
		g.findings = append(g.findings, f)
	}
	for _, member := range append(v.get("apps").items(), v.get("pods").items()...) {
		im.add(member, g)
	}
	for _, inner := range v.get("groups").items() {
		im.addGroup(inner, g)
	}
}

func resolveID(base, id string) string {
	if path.IsAbs(id) {
		return path.Clean(id)
	}
	return path.Join(base, id)
}

func (im *importer) addService(v value, in group, schema migrate.Schema, translate func(*builder, value)) {
	id := v.get("id").text()
	isUnnamed := id == "" // PUT /v2/apps/ID needs none
	if isUnnamed {
		id = strings.TrimSuffix(filepath.Base(v.file), filepath.Ext(v.file))
	}
	if id = resolveID(in.id, id); !im.isSelected(id) {
		return
	}
	b := im.newBuilder("Marathon", id)
	b.groupRole = in.role
	if isUnnamed || templateSyntax().MatchString(id) {
		b.note(migrate.Decide, v.get("id"), "is missing, or a placeholder: correct `job`, the label `%s` and "+
			"`MARATHON_APP_ID`", IDLabel)
	}
	b.AddFindings(in.findings)
	b.checkFields(v, schema)
	translate(b, v)
	b.ReportSecrets(b.origins)
	b.ReportMesosVariables()
	migrate.Put(&b.Spec.Labels, IDLabel, id)
	if len(b.Spec.Ports) > 0 {
		b.AddNote(migrate.Changed, "Mesos-DNS",
			"callers that use its name below marathon.mesos find the new tasks only "+
				"if Perigee's DNS serves that domain: see docs/migrating/mesos-tools.md before you stop the old ones")
	}
	im.jobs = append(im.jobs, b.Job)
}

func (im *importer) addStep(v value, scheduler string, name value, translate func(*step, value)) {
	if !im.isSelected(name.text()) {
		return
	}
	s := &step{builder: im.newBuilder(scheduler, name.text()), scheduler: scheduler}
	translate(s, v)
	s.ReportSecrets(s.origins)
	s.ReportMesosVariables()
	s.ReportRepeats(len(s.schedules)+len(s.parentNames) > 0)
	if im.isLive && len(s.schedules) > 0 {
		s.ReportActiveSchedule("disable it in " + scheduler)
	}
	im.steps = append(im.steps, s)
}

// isSelected reports whether a pattern matches an ID, or one of its groups.
func (im *importer) isSelected(id string) bool {
	for _, pattern := range im.Only {
		pattern = path.Join("/", pattern)
		for at := path.Join("/", id); at != "/"; at = path.Dir(at) {
			if ok, _ := path.Match(pattern, at); ok || pattern == "/" { // a malformed pattern matches nothing
				return true
			}
		}
	}
	return len(im.Only) == 0
}
