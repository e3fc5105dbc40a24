package api

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api/strict"
)

// Defaults for fields that a spec leaves out.
const (
	DefaultHealthInterval  = Duration(5 * time.Second)
	DefaultHealthTimeout   = Duration(5 * time.Second)
	DefaultHealthStartup   = Duration(60 * time.Second)
	DefaultHealthFailures  = 3
	DefaultReadyAfter      = Duration(5 * time.Second) // without a check
	DefaultRestartMin      = Duration(time.Second)
	DefaultRestartMax      = Duration(5 * time.Minute)
	DefaultRestartReset    = Duration(5 * time.Minute)
	DefaultStopDrain       = Duration(15 * time.Second) // see Spec.Drains
	DefaultStopGrace       = Duration(10 * time.Second)
	DefaultHookTimeout     = Duration(time.Minute)
	DefaultUpdateDeadline  = Duration(10 * time.Minute)
	DefaultUpdateKeep      = Duration(5 * time.Minute) // for blue-green deploys
	DefaultUpdateRetries   = 2
	DefaultBalancerTimeout = Duration(2 * time.Minute)
	DefaultGateInterval    = Duration(10 * time.Second)
	DefaultGateDeadline    = Duration(10 * time.Minute)
	DefaultLogSize         = 16 * MiB
	DefaultLogKeep         = 4
	DefaultCronDeadline    = Duration(time.Minute)
	DefaultCronMax         = 10 // for MaxRuns and MaxMissed
	DefaultWorkflowMax     = 100
)

// WithDefaults returns a copy of s with defaults for all missing fields, except User and Unreachable, whose
// defaults are part of the scheduler's configuration, and those that depend on the occasion, such as Stop.Drain and
// Schedule.Missed. It does not modify s, but the copy shares the maps and slices that have no defaults (environment,
// labels, lists of strings): treat them as read-only.
// WithDefaults is idempotent. It uses the defaults of a new deploy; for an existing one, use WithDefaultsOf.
func (s Spec) WithDefaults() Spec { return s.WithDefaultsOf(CurrentDefaults) }

// WithDefaultsOf is like WithDefaults, with the defaults of an edition.
func (s Spec) WithDefaultsOf(edition DefaultsEdition) Spec {
	s.Artifacts = slices.Clone(s.Artifacts)
	for i := range s.Artifacts {
		s.Artifacts[i].setDefaults()
	}
	if edition >= CopyingDefaults {
		s.copyArtifactsByDefault()
	}
	s.Health = s.Health.withDefaults()
	s.setProcessDefaults()
	s.Stop = cloneOrNew(s.Stop)
	s.Stop.Grace = orDefault(s.Stop.Grace, DefaultStopGrace)
	s.Logs = cloneOrNew(s.Logs)
	setDefault(&s.Logs.Size, DefaultLogSize)
	setDefault(&s.Logs.Keep, DefaultLogKeep)
	if s.Kind == KindService {
		s.setServiceDefaults()
	} else if r := s.Restart; r != nil {
		s.Restart = r.withDefaults()
		s.Restart.Reset = r.Reset // no default: an explicit retry delay also applies after long attempts
	}
	if s.IsStateful() {
		s.setStatefulDefaults()
	}
	if s.Metrics != nil {
		s.Metrics = cloneOrNew(s.Metrics)
		setDefault(&s.Metrics.Path, "/metrics")
	}
	if s.Kind == KindWorkflow && s.Schedule != nil { // each interval has to be covered
		s.Schedule = cloneOrNew(s.Schedule)
		setDefault(&s.Schedule.Overlap, OverlapQueue)
		setDefault(&s.Schedule.MaxRuns, DefaultWorkflowMax)
	}
	s.Schedule = s.Schedule.withDefaults()
	s.Parameters = maps.Clone(s.Parameters)
	for name, p := range s.Parameters {
		setDefault(&p.Type, ParameterString)
		s.Parameters[name] = p
	}
	s.AutoMemory = s.AutoMemory.withDefaults(&s)
	return s
}

func (s *Spec) setServiceDefaults() {
	s.Ready = s.Ready.WithCheck(s.Ready.Check().withDefaults())
	if s.HasChecks() {
		setDefault(&s.Ready.Successes, 1)
		s.Ready.After = orDefault(s.Ready.After, 0)
	} else {
		s.Ready.After = orDefault(s.Ready.After, DefaultReadyAfter)
	}
	s.Restart = s.Restart.withDefaults()
	s.Update = s.Update.withDefaults()
	if !s.IsStateful() { // otherwise it depends on how far a deploy has come
		setDefault(&s.Update.OnFailure, FailureRollsBack)
	}
	switch {
	case s.Autoscale != nil:
		s.Autoscale = s.Autoscale.withDefaults()
	case !s.PerAgent:
		s.Instances = orDefault(s.Instances, 1)
	case s.Update.Surge == "":
		s.Update.StopFirst = true // two log shippers on one agent would send every line twice
	}
	if s.Balancer != nil {
		s.Balancer = cloneOrNew(s.Balancer)
		setDefault(&s.Balancer.Timeout, DefaultBalancerTimeout)
		setDefault(&s.Balancer.Service, strings.ReplaceAll(s.Job, "/", "-"))
	}
}

func (r *Restart) withDefaults() *Restart {
	r = cloneOrNew(r)
	setDefault(&r.Min, min(DefaultRestartMin, cmp.Or(r.Max, DefaultRestartMin)))
	setDefault(&r.Max, max(DefaultRestartMax, r.Min))
	setDefault(&r.Reset, DefaultRestartReset)
	return r
}

func (h *Health) withDefaults() *Health {
	if h == nil || h.Image { // see WithImageHealth
		return h
	}
	h = cloneOrNew(h)
	if h.HTTP != nil {
		h.HTTP = cloneOrNew(h.HTTP)
		setDefault(&h.HTTP.Path, "/healthz")
		setDefault(&h.HTTP.Scheme, "http")
	}
	setDefault(&h.Interval, DefaultHealthInterval)
	setDefault(&h.Timeout, DefaultHealthTimeout)
	setDefault(&h.Startup, DefaultHealthStartup)
	setDefault(&h.Failures, DefaultHealthFailures)
	return h
}

func (s *Schedule) withDefaults() *Schedule {
	if s == nil {
		return nil
	}
	s = cloneOrNew(s)
	setDefault(&s.Zone, "UTC")
	setDefault(&s.Overlap, OverlapForbid)
	if s.HasMissedPolicy() { // no value stands for the absence of both
		setDefault(&s.Missed, MissedSkip)
		setDefault(&s.Deadline, DefaultCronDeadline)
	}
	setDefault(&s.MaxRuns, DefaultCronMax)
	setDefault(&s.MaxMissed, DefaultCronMax)
	return s
}

func (a *Artifact) setDefaults() {
	a.SHA256 = strings.ToLower(a.SHA256)
	a.Name = a.FileName()
	a.Unpack = orDefault(a.Unpack, a.Archive())
	a.Executable = orDefault(a.Executable, !*a.Unpack)
}

// nonZeroDefaults maps the fields that must not be 0 to their defaults. An explicit 0 is an error, because the default
// would silently replace it.
var nonZeroDefaults = map[string]any{
	"health.interval":           DefaultHealthInterval,
	"health.timeout":            DefaultHealthTimeout,
	"health.startup":            DefaultHealthStartup,
	"health.failures":           DefaultHealthFailures,
	"ready.successes":           1,
	"ready.interval":            DefaultHealthInterval,
	"ready.timeout":             DefaultHealthTimeout,
	"ready.failures":            DefaultHealthFailures,
	"restart.min":               DefaultRestartMin,
	"restart.max":               DefaultRestartMax,
	"restart.reset":             DefaultRestartReset,
	"update.deadline":           DefaultUpdateDeadline,
	"update.before.timeout":     "update.deadline",
	"resources.max.cpus":        "resources.cpus",
	"resources.max.memory":      "resources.memory",
	"resources.max.disk":        "resources.disk",
	"resources.max.gpus":        "resources.gpus",
	"max_running":               "unlimited",
	"logs.size":                 DefaultLogSize,
	"logs.keep":                 DefaultLogKeep,
	"unreachable.replace_after": "the scheduler's",
	"balancer.timeout":          DefaultBalancerTimeout,
	"schedule.deadline":         DefaultCronDeadline,
	"schedule.max_runs":         DefaultCronMax,
	"schedule.max_missed":       DefaultCronMax,
	"after.timeout":             DefaultHookTimeout,
}

// nonZeroFields yields the path and default of each field of nonZeroDefaults in s, including its sidecars, hooks and
// workflow tasks.
func (s *Spec) nonZeroFields() iter.Seq2[string, any] {
	return func(yield func(string, any) bool) {
		for name, t := range s.Tasks {
			if t == nil {
				continue
			}
			for path, defaultValue := range t.nonZeroFields() {
				if !yield(strict.Join("tasks", name)+"."+path, defaultValue) {
					return
				}
			}
		}
		for path, defaultValue := range nonZeroDefaults {
			paths := []string{path}
			section, field, _ := strings.Cut(path, ".")
			switch section {
			case "after":
				paths = nil
				for i := range s.After {
					paths = append(paths, strict.Index("after", i)+"."+field)
				}
			case "health", "restart":
				for i := range s.Sidecars {
					paths = append(paths, strict.Index("sidecars", i)+"."+path)
				}
			}
			for _, path := range paths {
				if !yield(path, defaultValue) {
					return
				}
			}
		}
	}
}

// setDefault sets *v to def if it is zero.
func setDefault[T comparable](v *T, def T) { *v = cmp.Or(*v, def) }

// orDefault returns p, or a pointer to def if p is nil.
func orDefault[T any](p *T, def T) *T {
	if p == nil {
		return &def
	}
	return p
}

// cloneOrNew returns a pointer to a copy of *p, or to a zero T if p is nil.
func cloneOrNew[T any](p *T) *T {
	c := new(T)
	if p != nil {
		*c = *p
	}
	return c
}
