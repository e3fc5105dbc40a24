package migrate

import (
	"cmp"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// LabelDetail is the note on a label of a container or a task.
const LabelDetail = "becomes a label of the job: Mesos tasks and Docker containers carry it only for a service, and " +
	"not if it looks like a secret, or routes traffic without an operator's permission"

// DockerRun translates the options of `docker run` for a job. Importers handle only env, label, volume, network and
// publish themselves, which they merge with the old scheduler's own fields.
type DockerRun struct {
	Job *Job
	// Entrypoint is the value of --entrypoint; nil without that option.
	Entrypoint *string

	entrypointAt string
	health       dockerHealth
}

// dockerHealth has the --health-* options.
type dockerHealth struct {
	command                        string
	interval, timeout, startPeriod time.Duration
	retries                        int
}

// Set translates an option, and returns false if it is unsupported. Notes have the subject at, and do not quote the
// value, which may be a secret.
func (d *DockerRun) Set(at, name, value string) bool {
	err := d.apply(at, DockerOptionName(name), value)
	if err != nil {
		d.Job.AddNote(Missing, at, "--%s is left out: %v", name, err)
	}
	return err == nil
}

// Finish applies the options that depend on the job's kind, command and health check.
func (d *DockerRun) Finish() {
	if d.Entrypoint != nil {
		d.setEntrypoint(*d.Entrypoint)
	}
	if d.health != (dockerHealth{}) {
		d.setHealth()
	}
}

func (d *DockerRun) setEntrypoint(program string) {
	switch s := d.Job.Spec; {
	case s.Command != "":
		if program != "" && program != "/bin/sh" {
			d.Job.AddNote(Decide, d.entrypointAt, "--entrypoint is left out, because /bin/sh runs `command`: "+
				"for another program, write `entrypoint` and `args` instead")
		}
	case program != "":
		s.Entrypoint = LiteralArgs(program)
	case len(s.Args) > 0: // an empty one clears the image's
		s.Entrypoint, s.Args = s.Args, nil
	default:
		d.Job.AddNote(Missing, d.entrypointAt, "--entrypoint is empty, and there is no command: set `entrypoint`")
	}
}

// setHealth uses Docker's defaults, or without a command the image's. Docker begins to count failures after the start
// period, whereas Perigee ends the task after startup, so that includes the failures.
func (d *DockerRun) setHealth() {
	const subject, defaultTime, defaultRetries = "Docker's health check", 30 * time.Second, 3
	s, h := d.Job.Spec, d.health
	if s.Kind != api.KindService || s.HasChecks() {
		d.Job.AddNote(Ignored, subject, "Mesos did not act on it, and only a service without another check can use it")
		return
	}
	interval, retries := cmp.Or(h.interval, defaultTime), cmp.Or(h.retries, defaultRetries)
	s.Health = &api.Health{
		Interval: api.Duration(h.interval), Timeout: api.Duration(h.timeout), Failures: h.retries,
		Image: h.command == "",
	}
	if h.startPeriod > 0 || !s.Health.Image {
		s.Health.Startup = api.Duration(h.startPeriod + time.Duration(retries)*interval)
	}
	if s.Health.Image {
		d.Job.AddNote(Decide, subject, "has no command: remove `health` if the image has no HEALTHCHECK")
	} else {
		s.Health.Command, s.Health.Failures = &api.CommandCheck{Command: h.command}, retries
		s.Health.Interval, s.Health.Timeout = api.Duration(interval), api.Duration(cmp.Or(h.timeout, defaultTime))
	}
	d.Job.AddNote(Changed, subject, "becomes `health`, so a task that fails it is restarted")
}
