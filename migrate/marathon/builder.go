package marathon

import (
	"math"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

const (
	day = 24 * time.Hour
	// maxFailures is the most retries and failed checks that a job may have. It stands for "unlimited".
	maxFailures = 1000
)

// builder translates one definition.
type builder struct {
	*migrate.Job
	importer  *importer
	ports     []port // in the order of Spec.Ports
	portNames nameSet
	// groupRole is the default of its role, if a group enforces one.
	groupRole string
	// secrets is the definition's map of secrets, to which variables and volumes refer.
	secrets value
	// origins has the definition's path of each literal variable, by its path in the job file.
	origins map[string]string

	readyWithin api.Duration // how long the readiness check may take to pass
}

func (im *importer) newBuilder(scheduler, id string) *builder {
	im.schedulers[scheduler] = true
	spec := &api.Spec{Job: im.Scope + "/" + jobName(id)}
	return &builder{Job: &migrate.Job{From: id, Spec: spec}, importer: im, portNames: nameSet{}}
}

func (b *builder) note(u migrate.Urgency, about value, format string, args ...any) {
	b.AddNote(u, about.path, format, args...)
}

// clusterHost matches the names of Mesos-DNS and DC/OS.
var clusterHost = lazyregexp.New(`(?i)[\w.-]*\w\.(?:mesos|thisdcos\.directory)(?:$|[^\w.-]|\.(?:$|[^\w-]))`)

// reportHostNames adds a note for each name in a definition that depends on the old scheduler.
func (b *builder) reportHostNames(definition string) {
	for _, found := range clusterHost().FindAllString(definition, -1) {
		name := strings.ToLower(strings.TrimRightFunc(found, func(r rune) bool { return !unicode.IsLetter(r) }))
		switch domain := strings.Replace(name, ".slave.mesos", ".mesos", 1); {
		case slices.Contains([]string{"leader.mesos", "master.mesos", "slave.mesos"}, name): // Mesos's own
		case strings.HasSuffix(domain, ".marathon.mesos"):
			b.AddNote(migrate.Decide, "host names", "%s outlasts the move of its app only if Perigee's DNS serves "+
				"Marathon's names: see docs/migrating/mesos-tools.md", name)
		case name == "marathon.mesos":
			b.AddNote(migrate.Decide, "host names", "%s is Marathon itself, and ends with it: see "+
				"docs/migrating/marathon-api.md", name)
		case strings.HasSuffix(name, ".mesos") && !strings.HasSuffix(name, ".dcos.mesos"):
			b.AddNote(migrate.Decide, "host names", "%s stops working when its service moves, unless that is an app, "+
				"and `marathon.dns.framework` names its Marathon: see docs/migrating/mesos-tools.md", name)
		default:
			b.AddNote(migrate.Decide, "host names", "%s is a name of DC/OS, which stops working when its service "+
				"moves: see docs/users/routing.md for Perigee's names", name)
		}
	}
}

// checkFields adds the notes that do not depend on the translation.
func (b *builder) checkFields(v value, schema migrate.Schema) {
	text := v.encode()
	b.AddFindings(schema.Check(text))
	b.reportHostNames(string(text))
}

// clamp returns a number within Perigee's range, with a note if it was outside.
func (b *builder) clamp(v value, fallback, low, high float64) float64 {
	n := v.number(fallback)
	clamped := min(max(n, low), high)
	if clamped != n {
		b.note(migrate.Changed, v, "%v becomes %v, the nearest value that Perigee allows", n, clamped)
	}
	return clamped
}

// seconds returns a number of seconds as a duration from 100 ms to limit.
func (b *builder) seconds(v value, fallback float64, limit time.Duration) api.Duration {
	return api.Duration(time.Duration(math.Round(1000*b.clamp(v, fallback, 0.1, limit.Seconds()))) * time.Millisecond)
}

// amounts are resources as Mesos counts them: memory and disk in MiB.
type amounts struct{ cpus, mem, disk float64 }

var marathonAmounts = amounts{cpus: 1, mem: 128}

// resources reads cpus, mem and disk. Perigee has no tasks without a memory limit, so 0 is the default, too.
func (b *builder) resources(v value, defaults amounts) api.Resources {
	mem := v.get("mem").number(defaults.mem)
	if mem == 0 {
		mem = defaults.mem
		b.note(migrate.Decide, v.get("mem"), "0 becomes %v MiB: set `resources.memory` to what a task needs", mem)
	}
	return api.Resources{
		CPUs:   math.Round(1000*b.clamp(v.get("cpus"), defaults.cpus, 0.01, maxNumber)) / 1000,
		Memory: mebibytes(mem),
		Disk:   mebibytes(v.get("disk").number(defaults.disk)),
		GPUs:   b.gpus(v.get("gpus")),
	}
}

func (b *builder) gpus(v value) int {
	if v.integer(0) > 0 {
		b.note(migrate.Decide, v, "an operator must set `mesos.gpus`")
	}
	return v.integer(0)
}

func mebibytes(n float64) api.Bytes { return api.Bytes(math.Ceil(n)) * api.MiB }

func (b *builder) addLabels(prefix string, labels value) {
	for name, label := range labels.fields {
		b.addLabel(prefix+name, label.text(), label)
		switch {
		case strings.HasPrefix(name, "HAPROXY_"), strings.HasPrefix(name, "traefik."):
			b.note(migrate.Decide, labels, "the load balancer must find the tasks in Perigee, and an operator must "+
				"list the app in `marathon.apps`: see docs/migrating/marathon-api.md")
		case name == "MARATHON_SINGLE_INSTANCE_APP" && strings.EqualFold(label.text(), "true"):
			b.note(migrate.Prepare, label, "two instances must never run together: **stop it in Marathon first**, "+
				"and do not scale the job above 1")
		case strings.HasPrefix(name, "VIP_"), name == "DCOS_SERVICE_NAME":
			b.note(migrate.Missing, label, "DC/OS does not route this address to Perigee's tasks: see docs/users/routing.md")
		}
	}
}

func (b *builder) addLabel(name, text string, from value) {
	const maxName, maxValue = 128, 1024
	if name == "" || len(name) > maxName || len(text) > maxValue {
		b.note(migrate.Missing, from, "is left out: a label's name has 1 to %d bytes, and its value up to %d",
			maxName, maxValue)
		return
	}
	migrate.Put(&b.Spec.Labels, name, text)
}
