package marathon

import (
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

// addDockerOptions reads privileged and parameters. The job must have its command and health check.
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
	run := &migrate.DockerRun{Job: b.Job}
	for _, p := range parameters.items() {
		b.addDockerOption(run, p)
	}
	run.Finish()
}

// disablesNetwork reports whether Docker's parameters have network=none, which overrides the mode of the network.
func disablesNetwork(parameters value) bool {
	return slices.ContainsFunc(parameters.items(), func(p value) bool {
		isNetwork := migrate.DockerOptionName(p.get("key").text()) == "network"
		return isNetwork && p.get("value").text() == string(api.NetworkNone)
	})
}

func (b *builder) requirePrivilege(from value, privilege string) {
	b.note(migrate.Decide, from, "an operator must add `%s=%s` to `images.privileges`",
		api.JobKey(b.Spec.Job).Team(), privilege)
}

func (b *builder) addDockerOption(run *migrate.DockerRun, from value) {
	s, key, text := b.Spec, migrate.DockerOptionName(from.get("key").text()), from.get("value").text()
	name, rest, isPair := strings.Cut(text, "=")
	switch {
	case key == "env" && isPair:
		b.addText(name, rest, from)
	case key == "label" && s.Labels[name] != "":
		b.note(migrate.Changed, from, "--label is left out: the job has a label with this name already")
	case key == "label":
		b.addLabel(name, rest, from)
		b.note(migrate.Changed, from, migrate.LabelDetail)
	case key == "network" && text == string(api.NetworkNone):
		s.Network, s.NetworkName = api.NetworkNone, ""
	case key == "network" && api.CheckNetworkName(text) == nil && b.Spec.Network == api.NetworkBridge:
		b.JoinNetwork(from.path, text)
	case key == "volume":
		b.addDockerVolume(text, from)
	case !run.Set(from.path, key, text):
	case key == "cap-add", key == "device":
		privilege, _, _ := strings.Cut(text, ":")
		b.requirePrivilege(from, privilege)
	case key == "privileged" && s.Privileged:
		b.requirePrivilege(from, key)
	}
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
