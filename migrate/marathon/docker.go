package marathon

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

// addDockerOptions reads privileged and parameters.
func (b *builder) addDockerOptions(docker value) {
	privileged, parameters := docker.get("privileged"), docker.get("parameters")
	if !b.isDocker() {
		if privileged.flag(false) || len(parameters.items()) > 0 {
			b.note(migrate.Ignored, docker, "privileged and parameters applied only to Docker's containerizer")
		}
		return
	}
	b.Spec.Privileged = privileged.flag(false)
	if b.Spec.Privileged {
		b.requirePrivilege(privileged, "privileged")
	}
	for _, p := range parameters.items() {
		switch key := p.get("key").text(); key {
		case "log-driver", "log-opt":
			b.note(migrate.Missing, p, "--%s is left out: output goes to files in the sandbox; see `logs`", key)
		case "memory", "memory-swap", "memory-swappiness", "cpu-shares", "cpus":
			b.note(migrate.Decide, p, "--%s is left out: check `resources`; tasks have no swap", key)
		case "init", "rm":
			b.note(migrate.Ignored, p, "--%s: the executor reaps processes, and Mesos removes containers", key)
		case "volume-driver", "volumes-from", "mount":
			b.note(migrate.Missing, p, "--%s is left out, so **its data is lost with each task**: see `volumes`", key)
		default:
			if !b.addDockerOption(key, p.get("value").text(), p) {
				b.note(migrate.Missing, p, "--%s is left out: Perigee has no equivalent of it, or of its value", key)
			}
		}
	}
}

func (b *builder) requirePrivilege(from value, privilege string) {
	b.note(migrate.Decide, from, "an operator must add `%s=%s` to `images.privileges`",
		api.JobKey(b.Spec.Job).Team(), privilege)
}

// addDockerOption translates an option of `docker run`, and reports whether it could.
func (b *builder) addDockerOption(key, text string, from value) bool {
	s := b.Spec
	name, rest, isPair := strings.Cut(text, "=")
	switch {
	case key == "env" && isPair:
		b.addText(name, rest, from)
	case key == "stop-signal":
		s.Stop = cmp.Or(s.Stop, &api.Stop{})
		s.Stop.Signal = "SIG" + strings.TrimPrefix(strings.ToUpper(text), "SIG")
	case key == "volume":
		b.addDockerVolume(text, from)
	case migrate.SetDockerOption(s, key, text) != nil:
		return false
	case key == "cap-add", key == "device":
		privilege, _, _ := strings.Cut(text, ":")
		b.requirePrivilege(from, privilege)
	case key == "privileged" && s.Privileged:
		b.requirePrivilege(from, key)
	}
	return true
}

func (b *builder) addDockerVolume(text string, from value) {
	host, rest, hasHost := strings.Cut(text, ":")
	if !hasHost {
		host, rest = "", path.Join("/", text)
	}
	at, options, _ := strings.Cut(rest, ":")
	b.addVolume(from, api.Volume{Path: at, Host: host, ReadOnly: slices.Contains(strings.Split(options, ","), "ro")})
	if !slices.Contains([]string{"", "ro", "rw"}, options) {
		b.note(migrate.Missing, from, "of the options %s, only ro and rw are carried over", options)
	}
}
