package api

import (
	"slices"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Sidecar is a process that runs alongside the main one, in the same sandbox and with the same ports.
type Sidecar struct {
	// Name of the sidecar in states and logs: up to 32 lower-case letters, digits and inner hyphens.
	Name string `json:"name" mask:"none"`
	// Container image that only the sidecar runs in, fresh at each start. It shares the sandbox, `volumes`, network and
	// `env`. Its user is the job's `user`, or else the image's if the job has an image, too; a user other than the main
	// process's cannot write to the sandbox. By default, the sidecar runs where the main process does.
	Image string `json:"image,omitempty" mask:"none"`
	// A line for `/bin/sh`. It is required unless the sidecar has `image` or `entrypoint`.
	Command string   `json:"command" mask:"text"`
	Args    []string `json:"args,omitempty" mask:"text"` // like the job's args
	// Like the job's entrypoint: a program and its first arguments, in place of `command`.
	Entrypoint []string `json:"entrypoint,omitempty" mask:"text"`
	// Resources in addition to those of the main process; by default it shares those.
	Resources *Resources `json:"resources,omitempty"`
	// The sidecar's health check. Later processes start after its first success, and the task fails without one by
	// `startup`. After that, `failures` failed checks in a row count as a failure of the sidecar.
	Health *Health `json:"health,omitempty"`
	// what happens when it exits; restart by default
	OnExit OnExit `json:"on_exit,omitempty" otherwise:"restart_policy"`
	// How many consecutive failures are retried. By default, all are with `on_exit: restart`, and otherwise none.
	Retries *int `json:"retries,omitempty"`
	// Backoff before it restarts. After a success, the delay is `min`.
	Restart *Restart `json:"restart,omitempty"`
}

// OnExit is what happens when a sidecar exits.
type OnExit string

// What happens when a sidecar exits. After a failure, `retries` come first.
const (
	ExitRestarts OnExit = "restart" // it restarts, whatever its status was (the default)
	ExitEnds     OnExit = "end"     // the task ends, too, as a failure
	ExitLeaves   OnExit = "leave"   // the task continues without it
	ExitNext     OnExit = "next"    // the next process starts; a failure ends the task
	// the task finishes once the main process has ended, too; a failure ends the task
	ExitJoins OnExit = "join"
)

// Hook is a command that runs after the main process and the sidecars have ended, whatever the outcome.
type Hook struct {
	// Name of the hook in states and logs: up to 32 lower-case letters, digits and inner hyphens.
	Name string `json:"name" mask:"none"`
	// Container image that only the hook runs in; by default it runs where the main process does.
	Image string `json:"image,omitempty" mask:"none"`
	// A line for `/bin/sh`. It is required unless the hook has `image` or `entrypoint`.
	Command string   `json:"command" mask:"text"`
	Args    []string `json:"args,omitempty" mask:"text"` // like the job's args
	// Like the job's entrypoint: a program and its first arguments, in place of `command`.
	Entrypoint []string `json:"entrypoint,omitempty" mask:"text"`
	// Resources that it needs; by default it uses those of the task.
	Resources *Resources `json:"resources,omitempty"`
	// how long it may take, with its retries, before it is killed; 1m by default
	Timeout Duration `json:"timeout,omitempty"`
	// How many failures are retried; 0 by default.
	Retries int `json:"retries,omitempty"`

	// In a workflow, in place of all fields of a hook: the upstream job to wait for.
	Job string `json:"job,omitempty" mask:"none"`
	// Which runs of the upstream job to wait for.
	Interval Interval `json:"interval,omitempty"`
}

// MainProcess is the name of the main process among those of a task.
const MainProcess = "main"

// maxProcesses limits sidecars and hooks, each.
const maxProcesses = 32

var processName = lazyregexp.New(`^[a-z]([a-z0-9-]{0,30}[a-z0-9])?$`)

// Needs returns the resources of a task: the sum of its main process and its sidecars, or a hook's resources where they
// are larger.
func (s *Spec) Needs() Resources { return s.NeedsWith(s.Resources) }

// SidecarResources returns the sum of the resources of all sidecars.
func (s *Spec) SidecarResources() (sum Resources) {
	for i := range s.Sidecars {
		if r := s.Sidecars[i].Resources; r != nil {
			sum = sum.plus(*r)
		}
	}
	return sum
}

func (r Resources) plus(o Resources) Resources {
	return Resources{CPUs: r.CPUs + o.CPUs, Memory: r.Memory + o.Memory, Disk: r.Disk + o.Disk, GPUs: r.GPUs + o.GPUs}
}

// NeedsWith is like Needs, for a task whose main process has other resources.
func (s *Spec) NeedsWith(main Resources) Resources {
	sum := main.plus(s.SidecarResources())
	for _, h := range s.After {
		if r := h.Resources; r != nil {
			sum.CPUs, sum.Memory, sum.Disk, sum.GPUs = max(sum.CPUs, r.CPUs), max(sum.Memory, r.Memory),
				max(sum.Disk, r.Disk), max(sum.GPUs, r.GPUs)
		}
	}
	return sum
}

// ProcessNames returns the names of the sidecars, then those of the hooks.
func (s *Spec) ProcessNames() (names []string) {
	for i := range s.Sidecars {
		names = append(names, s.Sidecars[i].Name)
	}
	for i := range s.After {
		names = append(names, s.After[i].Name)
	}
	return names
}

// Guest is a process with an image of its own.
type Guest struct {
	Name       string
	Path       string  // location of its image in the spec: sidecars[0].image
	Image      *string // points into the spec
	Command    string
	Args       []string
	Entrypoint []string
	Health     *Health
}

// Guests returns the sidecars and hooks that have an image of their own.
func (s *Spec) Guests() (all []Guest) {
	for i := range s.Sidecars {
		if c := &s.Sidecars[i]; c.Image != "" {
			at := strict.Index("sidecars", i) + ".image"
			all = append(all, Guest{c.Name, at, &c.Image, c.Command, c.Args, c.Entrypoint, c.Health})
		}
	}
	for i := range s.After {
		if h := &s.After[i]; h.Image != "" {
			at := strict.Index("after", i) + ".image"
			all = append(all, Guest{h.Name, at, &h.Image, h.Command, h.Args, h.Entrypoint, nil})
		}
	}
	return all
}

// InImages returns all processes that have an image, the main one first.
func (s *Spec) InImages() []Guest {
	if s.Image == "" {
		return s.Guests()
	}
	return append([]Guest{{MainProcess, "image", &s.Image, s.Command, s.Args, s.Entrypoint, s.Health}}, s.Guests()...)
}

// NeedsImages reports whether any process of a task runs in a container image.
func (s *Spec) NeedsImages() bool { return s.Image != "" || len(s.Guests()) > 0 }

// StopTime returns how long a task with defaults may take to end after a request to stop: its main process, its
// sidecars, then its hooks.
func (s *Spec) StopTime() Duration {
	total := *s.Stop.Grace
	if len(s.Sidecars) > 0 {
		total += *s.Stop.Grace
	}
	for _, h := range s.After {
		total += h.Timeout
	}
	return total
}

func (s *Spec) setProcessDefaults() {
	s.Sidecars, s.After = slices.Clone(s.Sidecars), slices.Clone(s.After)
	for i := range s.Sidecars {
		c := &s.Sidecars[i]
		c.Health, c.Restart = c.Health.withDefaults(), c.Restart.withDefaults()
		setDefault(&c.OnExit, ExitRestarts)
	}
	for i := range s.After {
		setDefault(&s.After[i].Timeout, DefaultHookTimeout)
	}
}

// checkProcesses checks sidecars and hooks.
func (p *problems) checkProcesses(s Spec) {
	first := map[string]string{
		MainProcess: "the main process", LogStdout: "a log of the main process", LogStderr: "a log of the main process",
	}
	checkProcess := func(at, name string, process processSpec, r *Resources) {
		switch {
		case !p.checkRequired(at+".name", name, 1024):
		case !processName().MatchString(name):
			p.add(at+".name", name, "%q is not a name: it must be a lower-case letter, "+
				"then up to 31 lower-case letters, digits and inner hyphens", strict.Shorten(name))
		case first[name] != "":
			p.add(at+".name", name, "%q is the name of %s: choose another one", name, first[name])
		default:
			first[name] = at
		}
		p.checkCommand(process)
		if r != nil {
			p.checkFixedResources(at+".resources", *r)
		}
	}
	for i, c := range s.Sidecars[:p.checkCount("sidecars", len(s.Sidecars), maxProcesses)] {
		at := strict.Index("sidecars", i)
		checkProcess(at, c.Name, c.process(i), c.Resources)
		p.checkEnum(at+".on_exit", string(c.OnExit), string(ExitRestarts), string(ExitEnds), string(ExitLeaves),
			string(ExitNext), string(ExitJoins))
		p.forbid(c.Health != nil && c.OnExit == ExitNext, at+".health",
			"with on_exit: next, what comes after it waits for its end")
		p.checkHealth(at+".health", c.Health, s.Ports)
		if c.Retries != nil {
			p.checkRange(at+".retries", *c.Retries, 0, 1000)
		}
		p.checkRestart(at+".restart", c.Restart)
	}
	for i, h := range s.After[:p.checkCount("after", len(s.After), maxProcesses)] {
		at := strict.Index("after", i)
		checkProcess(at, h.Name, h.process(i), h.Resources)
		p.checkDuration(at+".timeout", h.Timeout, minDuration, day)
		p.checkRange(at+".retries", h.Retries, 0, 1000)
	}
}

func (p *problems) checkIgnoredSidecars(s Spec) {
	if s.Update == nil {
		return
	}
	const at = "update.ignore_sidecars"
	names := s.Update.IgnoreSidecars
	for i, name := range names[:p.checkCount(at, len(names), maxProcesses)] {
		if !slices.ContainsFunc(s.Sidecars, func(c Sidecar) bool { return c.Name == name }) {
			p.add(strict.Index(at, i), name, "%q is not the name of a sidecar: correct or remove it",
				strict.Shorten(name))
		}
	}
}
