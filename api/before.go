package api

import (
	"cmp"
	"maps"
	"path"
	"slices"

	"github.com/perigee-sched/perigee/api/strict"
)

// Before is a command that runs once before a deploy touches any instance, such as a database migration. It has the
// new spec's image, artifacts, files, setup, environment and secrets, but not its persistent volumes or fixed ports.
type Before struct {
	// A line for /bin/sh. In requests and job files, a list stands for `entrypoint`.
	Command string `json:"command,omitempty" alone:"true" mask:"text"`
	// Like the job's entrypoint: a program and its first arguments, in place of `command`.
	Entrypoint []string `json:"entrypoint,omitempty" mask:"text"`
	// Arguments for the entrypoint, which by default is that of the job or its image.
	Args    []string          `json:"args,omitempty" mask:"text"`
	Env     map[string]string `json:"env,omitempty" mask:"value"` // variables that add to the job's, or replace them
	Secrets map[string]Secret `json:"secrets,omitempty"`          // secrets that add to the job's, or replace them
	// Names of the job's sidecars that run beside it, such as a database proxy.
	Sidecars  []string   `json:"sidecars,omitempty" mask:"none"`
	Resources *Resources `json:"resources,omitempty"` // resources of the run; by default those of an instance
	// How long an attempt may take. By default it is `update.deadline`.
	Timeout Duration `json:"timeout,omitempty"`
	// How many failed or interrupted attempts are retried; 0 by default.
	Retries int `json:"retries,omitempty"`
}

// BeforeRun is a deploy's run of `update.before`.
type BeforeRun struct {
	Job   string `json:"job"`            // batch job that the run belongs to, as team/stage/name
	Run   string `json:"run,omitempty"`  // ID of the run; absent until it is created
	State string `json:"state"`          // state of the run: waiting, active, succeeded, failed or cancelled
	Task  string `json:"task,omitempty"` // ID of its current or last task
	// Last lines of stdout and stderr if it failed; only in responses about a single deploy, for callers who may read
	// the job's logs.
	Log string `json:"log,omitempty"`
}

// BeforeTask is the task name in the PartKey of the batch job that runs a service's update.before.
const BeforeTask = "before"

// Before returns update.before, or nil.
func (s *Spec) Before() *Before {
	if s.Kind != KindService || s.Update == nil {
		return nil
	}
	return s.Update.Before
}

// BeforeJob returns the spec of the batch job that runs update.before, or nil. It shares memory with s.
func (s *Spec) BeforeJob() *Spec {
	b := s.Before()
	if b == nil {
		return nil
	}
	job := *s
	job.clearInstanceSettings()
	job.Job, job.Kind, job.Owners = PartKey(s.Job, BeforeTask), KindBatch, s.Owners
	job.MaxRunning, job.Isolation = 1, IsolationFresh
	job.Files = withoutReloads(s.Files)
	job.Command, job.Args = b.Command, b.Args
	if b.Command != "" || b.Entrypoint != nil {
		job.Entrypoint = b.Entrypoint
	}
	job.Resources, job.Retries = *cmp.Or(b.Resources, &s.Resources), b.Retries
	job.Timeout = cmp.Or(b.Timeout, s.Update.Deadline, DefaultUpdateDeadline)
	job.Env, job.Secrets = overrideVariables(b, s.Env, b.Env), overrideVariables(b, s.Secrets, b.Secrets)
	job.EnvTemplates = overrideVariables(b, s.EnvTemplates, nil)
	job.Sidecars = slices.DeleteFunc(slices.Clone(s.Sidecars), func(c Sidecar) bool {
		return !slices.Contains(b.Sidecars, c.Name)
	})
	return &job
}

// clearInstanceSettings clears the settings of a service that only its instances can use, or that would make a run
// wait for them to stop.
func (s *Spec) clearInstanceSettings() {
	s.ClearInPlace()
	s.Health, s.Ready, s.Restart, s.After, s.Outputs, s.Labels = nil, nil, nil, nil, nil, nil
	s.PerAgent, s.Limits, s.Spread, s.MinShare = false, nil, "", nil
	if s.Stop != nil {
		s.Stop = &Stop{Grace: s.Stop.Grace, Signal: s.Stop.Signal}
	}
	persistent := s.PersistentVolumes()
	s.Volumes = slices.DeleteFunc(slices.Clone(s.Volumes), func(v Volume) bool {
		return slices.ContainsFunc(persistent, func(p Volume) bool { return p.Path == cmp.Or(v.SameAs, v.Path) })
	})
	s.PortMappings, s.Apart = maps.Clone(s.PortMappings), maps.Clone(s.Apart)
	for name, m := range s.PortMappings {
		m.Host = 0
		s.PortMappings[name] = m
	}
	maps.DeleteFunc(s.Apart, func(pattern, _ string) bool {
		isSelf, _ := path.Match(pattern, s.Job)
		return isSelf
	})
}

// overrideVariables returns own, and the inherited entries that b sets neither as a variable nor as a secret.
func overrideVariables[V any](b *Before, inherited, own map[string]V) map[string]V {
	all := map[string]V{}
	for name, value := range inherited {
		_, inEnv := b.Env[name]
		if _, inSecrets := b.Secrets[name]; !inEnv && !inSecrets {
			all[name] = value
		}
	}
	maps.Copy(all, own)
	return all
}

// checkBefore checks update.before once the rest is valid, so that no inherited problem is reported twice.
func (p *problems) checkBefore(s Spec) {
	const at = "update.before"
	b := s.Before()
	if b == nil || len(*p) > 0 {
		return
	}
	if b.Command == "" && b.Entrypoint == nil && len(b.Args) == 0 {
		p.add(at+".command", nil, "is missing: write it as before: ./migrate")
		return
	}
	job, own := s.BeforeJob(), new(problems)
	if _, _, _, err := ParseJobKey(job.Job); err != nil {
		p.add(at, nil, "its job would be %s: the name of a service with update.before may have 55 characters", job.Job)
	}
	own.checkCommand(job.mainProcess())
	own.checkEnv(b.Env, checkJobVariable, 1000, 32<<10)
	own.checkSecrets(*job)
	for i, name := range b.Sidecars[:own.checkCount("sidecars", len(b.Sidecars), maxProcesses)] {
		if !slices.ContainsFunc(s.Sidecars, func(c Sidecar) bool { return c.Name == name }) {
			own.add(strict.Index("sidecars", i), name, "the job has no sidecar %q", strict.Shorten(name))
		}
	}
	own.checkFixedResources("resources", job.Resources)
	own.checkDuration("timeout", b.Timeout, minDuration, week)
	own.checkRange("retries", b.Retries, 0, 1000)
	for _, f := range *own {
		p.add(at+"."+f.Location, f.Value, "%s", f.Message)
	}
}

// warnBefore warns about the settings of update.before itself.
func (s *Spec) warnBefore(warn func(format string, args ...any)) {
	b := s.Before()
	if b == nil {
		return
	}
	warnAt := func(format string, args ...any) { warn("update.before."+format, args...) }
	own := &Spec{Job: s.Job, Image: s.Image, Command: b.Command, Entrypoint: b.Entrypoint, Args: b.Args, Env: b.Env}
	own.warnExposedSecrets(warnAt)
	own.warnUnfilledVariables(warnAt)
	own.warnShellMistakes(warnAt)
	if s.IsStateful() {
		warn("update.before runs without the persistent volumes: to change their files, use setup")
	}
}

// expandBefore expands the shorthands for the command of update.before.
func expandBefore(job *strict.Node) *strict.Node {
	update := job.Field("update")
	if update == nil || !isSet(update.Field("before")) {
		return job
	}
	before := update.Field("before")
	if isList(before) {
		before = (&strict.Node{Kind: strict.Map, At: before.At}).With("command", before)
	}
	return job.With("update", update.With("before", expandCommand(before)))
}
