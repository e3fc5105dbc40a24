package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

const (
	// MaxSpec is the maximum size of a spec's canonical form, in bytes.
	MaxSpec = 128 << 10
	// MaxInstances is the maximum number of instances of a job. A scheduler's own limit is usually lower.
	MaxInstances = 100_000

	maxPorts    = 100
	maxCommand  = 64 << 10
	minDuration = Duration(100 * time.Millisecond) // minimum for most durations
	hour        = Duration(time.Hour)
	day         = 24 * hour
	week        = 7 * day
)

var (
	portName      = lazyregexp.New(`^[a-z][a-z0-9_-]{0,31}$`)
	userName      = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_.-]{0,31}$`)
	envName       = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_.-]{0,254}$`)
	attributeName = lazyregexp.New(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$`)
)

// Validate returns all problems of s, in the order of its fields, or nil if s is valid. Locations are paths in the
// spec, such as "health.http.port". It takes linear time, and stops after 1,000 problems.
func (s Spec) Validate() []ProblemField { return s.validate(new(constraint.Parser)) }

func (s Spec) validate(parser *constraint.Parser) []ProblemField {
	p := new(problems)
	p.checkKind(s)
	if !slices.Contains([]Kind{"", KindService, KindCron, KindBatch, KindWorkflow}, s.Kind) {
		return *p // the kind decides which fields are required
	}
	if s.Kind == KindWorkflow {
		p.checkWorkflow(parser, s)
		p.checkMasks(s)
		return *p
	}
	p.checkArtifacts(s.Artifacts)
	for i, c := range s.Setup[:p.checkCount("setup", len(s.Setup), 100)] {
		p.checkRequired(strict.Index("setup", i), c, maxCommand)
	}
	p.checkCommand(s.mainProcess())
	p.checkWorkdir(s)
	p.checkImageArtifacts(s)
	p.checkVolumes(s)
	if s.Image != "" {
		p.checkImageUser("user", s.User)
	} else if s.User != "" && !userName().MatchString(s.User) {
		p.add("user", s.User, "%q is not a user name: it must be up to 32 letters, digits, _, . and -, "+
			"and not begin with a digit, . or -", strict.Shorten(s.User))
	}
	p.checkEnv(s.Env, checkJobVariable, 1000, 32<<10)
	p.checkSecrets(s)
	p.checkIdentity(s)
	p.checkResources("resources", s.Resources)
	p.checkMaxResources(s)
	p.checkAutoMemory(s)
	s.Ports = p.checkPorts(s.Ports)
	p.checkNetwork(s)
	p.checkContainer(s)
	p.checkFiles(s)
	p.checkEnvTemplates(s)
	p.checkPlaceholders(s)
	p.checkProcesses(s)
	if s.Instances != nil {
		p.checkRange("instances", *s.Instances, 0, MaxInstances)
	}
	p.checkPerAgent(s)
	p.checkAutoscale(s)
	p.forbid(s.MaxRunning != 0 && s.Kind != KindBatch, "max_running",
		"it is for batch jobs; a cron has schedule.overlap")
	p.checkOptionalRange("max_running", s.MaxRunning, 1, MaxInstances)
	p.checkRange("priority", s.Priority, -1000, 1000)
	p.checkLifecycle(s)
	p.checkService(s)
	p.checkRouting(s)
	p.checkPlacement(parser, s)
	p.checkOutputs(s.Outputs)
	p.checkSchedule(s)
	p.checkParameters(s)
	p.checkDependents(s)
	p.checkRange("retries", s.Retries, 0, 1000)
	p.checkDuration("timeout", s.Timeout, minDuration, 365*day)
	p.checkEnum("isolation", string(s.Isolation), "reuse", "fresh", "shared")
	p.checkMetadata(s)
	p.checkBefore(s)
	p.checkMasks(s)
	p.checkSize(s)
	return *p
}

// checkKind checks the name and kind of a job, and rejects fields that do not apply to the kind.
func (p *problems) checkKind(s Spec) {
	if s.Job == "" {
		p.add("job", nil, "is missing: write it as team/stage/name, for example web/devel/hello")
	} else if _, _, _, err := ParseJobKey(s.Job); err != nil {
		p.add("job", s.Job, "%v", err)
	}
	switch s.Kind {
	case KindService:
		p.forbid(s.Schedule != nil, "schedule", "a service always runs: only a cron has a schedule")
		p.forbid(s.Parameters != nil, "parameters",
			"a service has no runs: only crons, batch jobs and workflows have parameters")
		p.forbid(s.Retries != 0, "retries",
			"a service always restarts: only crons and batch jobs have retries; see restart")
		p.forbid(s.Isolation != "", "isolation",
			"each instance of a service has a container of its own: only crons and batch jobs have an isolation")
		p.forbid(s.Timeout != 0, "timeout",
			"a service runs until it is stopped: only crons, batch jobs and workflows have a timeout")
	case KindCron, KindBatch:
		p.checkCronOrBatch(s)
	case KindWorkflow:
		return
	case "":
		p.add("kind", nil, "is missing: it must be service, cron, batch or workflow")
	default:
		p.checkEnum("kind", string(s.Kind), string(KindService), string(KindCron), string(KindBatch),
			string(KindWorkflow))
		return
	}
	p.forbid(s.Tasks != nil, "tasks", "only a workflow has tasks")
	p.forbid(s.AfterCleanup != "", "after_cleanup", "only a workflow as a whole has it: write it beside tasks")
}

// checkCronOrBatch rejects fields that only services have, and requires a schedule exactly for crons.
func (p *problems) checkCronOrBatch(s Spec) {
	a := "a " + string(s.Kind) + "'s runs "
	p.forbid(s.Instances != nil, "instances", a+"are one task each: only a service has instances")
	p.forbid(s.Ready != nil, "ready", a+"serve no requests: only a service's instances become ready")
	p.forbid(s.Availability != nil, "availability",
		a+"serve no requests: only a service's instances are kept available")
	p.forbid(s.Announce != nil, "announce", a+"serve no requests: only a service's instances are announced")
	p.forbid(s.Balancer != nil, "balancer", a+"serve no requests: only a service's instances are balanced")
	p.forbid(s.Update != nil, "update", a+"are not changed by a deploy: only a service is updated")
	p.forbid(s.Spread != "", "spread", a+"are placed one by one: only a service's instances are spread")
	p.forbid(s.MinShare != nil, "min_share", a+"are placed one by one: only a service's instances are shared out")
	switch {
	case s.Kind == KindCron && s.Schedule == nil:
		p.add("schedule", nil, "is missing: a cron needs one, for example {cron: \"*/5 * * * *\"}")
	case s.Kind == KindBatch && s.Schedule != nil:
		p.add("schedule", nil, "does not apply: a batch job runs on request; for a schedule, use kind: cron")
	}
}

// forbid reports that the field at path does not apply, if it is given.
func (p *problems) forbid(given bool, path, reason string) {
	if given {
		p.add(path, nil, "does not apply: %s", reason)
	}
}

// CheckRunEnv returns the problems of a run's environment variables. Their locations have the form "env.NAME".
func CheckRunEnv(env map[string]string) []ProblemField {
	var p problems
	// The limits are low, since each of thousands of runs may have its own.
	p.checkEnv(env, CheckVariable, maxParameters, maxParameterBytes)
	return p
}

func (p *problems) checkEnv(env map[string]string, checkName func(string) error, limit, maxLen int) {
	for _, name := range slices.Sorted(maps.Keys(env))[:p.checkCount("env", len(env), limit)] {
		at := strict.Join("env", name)
		if err := checkName(name); err != nil {
			p.add(at, name, "%v", err)
		}
		p.checkText(at, env[name], maxLen)
		p.checkUnmasked(at, name, env[name])
	}
}

// checkJobVariable is CheckVariable for a job's env, which may replace PORT.
func checkJobVariable(name string) error {
	switch {
	case name == "PORT":
		return nil
	case strings.HasPrefix(name, "PORT_") && envName().MatchString(name):
		return fmt.Errorf("%s is reserved for a port: to set it anyway, move it to env_templates", strict.Shorten(name))
	}
	return CheckVariable(name)
}

// VariableNames returns the variables that env, env_templates and secrets set, sorted.
func (s *Spec) VariableNames() []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(s.Env)), maps.Keys(s.EnvTemplates))
	for name, ref := range s.Secrets {
		if !ref.File {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// IsShellVariable reports whether every shell can read a valid variable, and passes it on.
func IsShellVariable(name string) bool { return !strings.ContainsAny(name, ".-") }

// CheckVariable returns an error if a name is not allowed for a variable in the environment of tasks.
func CheckVariable(name string) error {
	switch {
	case !envName().MatchString(name):
		return fmt.Errorf("%q is not a variable name: it must be letters, digits, _, . and -, and begin with a "+
			"letter or _",
			strict.Shorten(name))
	case name == "PORT", name == "MESOS_SANDBOX", strings.HasPrefix(name, "PORT_"), strings.HasPrefix(name, "PARAM_"),
		strings.HasPrefix(name, "PERIGEE_"):
		return fmt.Errorf("%s is reserved, as are PORT, PORT_*, PARAM_* and PERIGEE_*: choose another name",
			strict.Shorten(name))
	}
	return nil
}

// Bounds of the resources of a process.
const (
	minCPUs, maxCPUs = 0.01, 1024
	maxMemory        = 64 * TiB
	maxDisk          = 1024 * TiB
	maxGPUs          = 1024
)

func (p *problems) checkResources(at string, r Resources) {
	if r.CPUs == 0 {
		p.add(at+".cpus", nil, "is missing: it must be from %v to %d", minCPUs, maxCPUs)
	} else {
		p.checkCPUs(at+".cpus", r.CPUs)
	}
	if r.Memory == 0 {
		p.add(at+".memory", nil, "is missing: write it as 64MiB or 2GiB")
	} else {
		p.checkBytes(at+".memory", r.Memory, MiB, maxMemory)
	}
	p.checkBytes(at+".disk", r.Disk, 0, maxDisk)
	p.checkRange(at+".gpus", r.GPUs, 0, maxGPUs)
}

// checkFixedResources checks resources that no run can change.
func (p *problems) checkFixedResources(at string, r Resources) {
	p.checkResources(at, r)
	p.forbid(r.Max != MaxResources{}, at+".max", "runs can only replace the resources of a cron or batch job itself")
}

func (p *problems) checkCPUs(at string, cpus float64) {
	switch thousandths := cpus * 1000; {
	case !(cpus >= minCPUs && cpus <= maxCPUs): // written this way to reject NaN too
		p.add(at, nil, "is %v: it must be from %v to %d", cpus, minCPUs, maxCPUs)
	case math.Abs(thousandths-math.Round(thousandths)) > 1e-6:
		p.add(at, cpus, "is %v: Mesos allocates thousandths of a CPU; write %v", cpus, math.Ceil(thousandths)/1000)
	}
}

// checkPorts checks the names of ports. It returns them within their limits, because later checks search and list them.
func (p *problems) checkPorts(ports []string) []string {
	ports = slices.Clone(ports[:p.checkCount("ports", len(ports), maxPorts)])
	paths := make([]string, len(ports))
	for i, name := range ports {
		paths[i] = strict.Index("ports", i)
		if !portName().MatchString(name) {
			p.add(paths[i], name, "%q is not a port name: it must be a lower-case letter, "+
				"then up to 31 lower-case letters, digits, - and _; for a number, write ports: {http: 80}",
				strict.Shorten(name))
			ports[i] = strict.Shorten(name)
		}
	}
	p.checkEnvCollisions(paths, ports, "PORT_")
	return ports
}

// checkPlacement checks where tasks may run.
func (p *problems) checkPlacement(parser *constraint.Parser, s Spec) {
	for i, c := range s.Constraints[:p.checkCount("constraints", len(s.Constraints), 100)] {
		p.checkConstraint(parser, strict.Index("constraints", i), c)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Limits))[:p.checkCount("limits", len(s.Limits), 16)] {
		at := strict.Join("limits", name)
		p.checkAttribute(at, name)
		p.checkRange(at, s.Limits[name], 1, MaxInstances)
	}
	if s.MesosRole != "" {
		if err := CheckMesosRole(s.MesosRole); err != nil {
			p.add("mesos_role", s.MesosRole, "%v", err)
		}
	}
	p.checkPrefer(parser, s.Prefer)
	p.checkSpread(s)
	p.checkMinShare(parser, s.MinShare)
	p.checkPatterns(s)
	p.checkRelations("near", s.Near)
	p.checkRelations("apart", s.Apart)
	p.checkContradictions(s)
	if u := s.Unreachable; u != nil {
		p.checkDuration("unreachable.replace_after", u.ReplaceAfter, minDuration, 365*day)
		if u.Never && u.ReplaceAfter != 0 {
			p.add("unreachable.replace_after", u.ReplaceAfter.String(),
				"contradicts never: true; leave out one of them")
		}
	}
}

func (p *problems) checkAttribute(at, name string) {
	if !attributeName().MatchString(name) {
		p.add(at, name, "%q is not an attribute name: it must be host, or up to 64 letters, digits, _, . and -",
			strict.Shorten(name))
	}
}

func (p *problems) checkSchedule(s Spec) {
	c := s.Schedule
	if c == nil {
		return
	}
	if err := cron.CheckZone(c.Zone); err != nil {
		p.add("schedule.zone", c.Zone, "%v", err)
	}
	if p.checkRequired("schedule.cron", c.Cron, 1024) {
		if _, err := cron.Parse(c.Cron, ""); err != nil {
			p.add("schedule.cron", c.Cron, "%v", err)
		}
	}
	p.checkEnum("schedule.overlap", string(c.Overlap), "forbid", "replace", "allow", "queue")
	p.checkEnum("schedule.missed", string(c.Missed), "skip", "once", "all")
	p.checkDuration("schedule.deadline", c.Deadline, minDuration, week)
	p.checkDuration("schedule.succeed_within", c.SucceedWithin, minDuration, 5*week)
	p.checkOptionalRange("schedule.max_runs", c.MaxRuns, 1, 1000)
	p.checkOptionalRange("schedule.max_missed", c.MaxMissed, 1, 1000)
}

// checkMetadata checks owners and labels.
func (p *problems) checkMetadata(s Spec) {
	for i, o := range s.Owners[:p.checkCount("owners", len(s.Owners), 32)] {
		p.checkRequired(strict.Index("owners", i), o, 256)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Labels))[:p.checkCount("labels", len(s.Labels), 64)] {
		at := strict.Join("labels", name)
		if p.checkRequired(at, name, 128) {
			p.checkText(at, s.Labels[name], 1024)
		}
	}
}

func (p *problems) checkSize(s Spec) {
	if len(*p) > 0 {
		return // problems with sizes have been reported, and there may be no canonical form
	}
	canonical, err := s.Canonical()
	switch {
	case err != nil:
		p.add("", nil, "%v", err)
	case len(canonical) > MaxSpec:
		p.add("", nil, "the spec is %d bytes as canonical JSON: at most %d are allowed; the largest fields are %s: "+
			"move large values into an artifact",
			len(canonical), MaxSpec, largestFields(canonical))
	}
}

// largestFields returns the names of the largest fields of a spec, at most three.
func largestFields(canonical []byte) string {
	fields := map[string]json.RawMessage{}
	if json.Unmarshal(canonical, &fields) != nil {
		return "not known"
	}
	names := slices.SortedFunc(maps.Keys(fields), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(fields[b]), len(fields[a])), cmp.Compare(a, b))
	})
	var largest []string
	for _, name := range names[:min(len(names), 3)] {
		if len(fields[name]) > len(canonical)/10 {
			largest = append(largest, fmt.Sprintf("%s (%d bytes)", name, len(fields[name])))
		}
	}
	return strings.Join(largest, ", ")
}
