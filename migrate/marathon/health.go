package marathon

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

func (b *builder) addHealthChecks(checks value) {
	for _, check := range checks.items() {
		if b.Spec.Health != nil {
			b.note(migrate.Missing, check, "is left out: a job has one health check; `health.command` can combine them")
			continue
		}
		b.Spec.Health = b.appHealth(check)
	}
}

func (b *builder) appHealth(check value) *api.Health {
	protocol := check.get("protocol").enum("HTTP", "HTTPS", "TCP", "COMMAND", "MESOS_HTTP", "MESOS_HTTPS", "MESOS_TCP")
	protocol, byMesos := strings.CutPrefix(protocol, "MESOS_")
	h := b.healthTiming(check, byMesos || protocol == "COMMAND")
	if protocol == "COMMAND" {
		h.Command = &api.CommandCheck{Command: check.get("command.value").text()}
		return h
	}
	switch name := b.checkedPort(check, byMesos); {
	case name == "":
		b.note(migrate.Missing, check, "is left out: the app has no such port; add `health`")
		return nil
	case protocol == "TCP":
		h.TCP = &api.TCPCheck{Port: name}
	default:
		h.HTTP = httpCheck(name, check.get("path"), protocol)
	}
	return h
}

func httpCheck(port string, path value, scheme string) *api.HTTPCheck {
	c := &api.HTTPCheck{Port: port, Path: "/" + strings.TrimPrefix(path.text(), "/")}
	if scheme == "HTTPS" {
		c.Scheme = "https"
	}
	return c
}

// healthTiming returns a check without its probe. Marathon begins to count failures after the grace period, whereas
// Perigee ends the task after startup, so that includes the failures.
func (b *builder) healthTiming(check value, byMesos bool) *api.Health {
	failures := check.get("maxConsecutiveFailures")
	h := &api.Health{
		Interval: b.seconds(check.get("intervalSeconds"), 60, time.Hour),
		Timeout:  b.seconds(check.get("timeoutSeconds"), 20, time.Hour),
		Failures: max(1, int(b.clamp(failures, 3, 0, maxFailures))),
	}
	if failures.integer(3) == 0 && !byMesos {
		h.Failures = maxFailures
		b.note(migrate.Changed, failures, "Marathon never killed an unhealthy task; Perigee does after %d failures",
			maxFailures)
	}
	grace := b.clamp(check.get("gracePeriodSeconds"), 300, 0, day.Seconds())
	if byMesos {
		grace = max(grace, check.get("delaySeconds").number(15))
	}
	h.Startup = api.Duration(min(time.Duration(grace)*time.Second+time.Duration(h.Failures)*h.Interval.Std(), day))
	return h
}

// checkedPort returns the name of a check's port, or "". Mesos connected to a port number inside the container, and
// Marathon on the agent.
func (b *builder) checkedPort(check value, byMesos bool) string {
	number := portNumber(check.get("port"))
	if number == 0 {
		if i := check.get("portIndex").integer(0); i < len(b.ports) {
			return b.ports[i].name
		}
		return ""
	}
	if name := b.findPort(func(p port) bool { return p.Host == number }); name != "" && !byMesos {
		return name
	}
	name := b.findPort(func(p port) bool { return cmp.Or(p.Container, p.Host) == number })
	if name != "" || b.Spec.Network == api.NetworkNone {
		return name
	}
	p := port{from: check.get("port"), PortMapping: api.PortMapping{Container: number}}
	if b.Spec.Network != api.NetworkBridge {
		p.Host = number
	}
	b.note(migrate.Decide, p.from, "a check needs one of `ports`, so %d is added, and published on the agent", number)
	return b.addPort(p).name
}

func (b *builder) findPort(matches func(port) bool) string {
	if i := slices.IndexFunc(b.ports, matches); i >= 0 {
		return b.ports[i].name
	}
	return ""
}

func (b *builder) namedPort(old string) string {
	return b.findPort(func(p port) bool { return p.oldName == old })
}

func (b *builder) addReadinessChecks(checks value) {
	for _, check := range checks.items() {
		name := b.namedPort(cmp.Or(check.get("portName").text(), "http-api"))
		probe := httpCheck(name, check.get("path"), check.get("protocol").enum("HTTP", "HTTPS"))
		switch {
		case name == "":
			b.note(migrate.Missing, check, "is left out: the app has no port with its portName")
		case b.Spec.Health == nil:
			b.Spec.Health = &api.Health{
				HTTP: probe, Startup: api.Duration(time.Hour), Failures: maxFailures,
				Interval: b.seconds(check.get("intervalSeconds"), 30, time.Hour),
				Timeout:  b.seconds(check.get("timeoutSeconds"), 10, time.Hour),
			}
			b.note(migrate.Changed, check, "becomes `health`: it passes with 200 to 399, must pass within an hour, "+
				"and continues after the deploy; %d failures in a row end the task", maxFailures)
		case reflect.DeepEqual(b.Spec.Health.HTTP, probe):
			b.note(migrate.Ignored, check, "the health check sends the same request")
		default:
			b.note(migrate.Missing, check, "is left out: an instance is ready once its health check passes; "+
				"check this path there, or set `ready.after`")
		}
	}
}

func (b *builder) podHealth(check value, image string) *api.Health {
	if !check.isSet() {
		return nil
	}
	h, probe := b.healthTiming(check, true), check.get("http").or(check.get("tcp"))
	switch name, command := b.namedPort(probe.get("endpoint").text()), check.get("exec.command"); {
	case command.get("shell").text() != "":
		h.Command = &api.CommandCheck{Command: command.get("shell").text()}
	case command.isSet():
		line, args := programOf(command.get("argv").texts(), image)
		h.Command = &api.CommandCheck{Command: line}
		if args != nil {
			h.Command.Args = &args
		}
	case name == "":
		b.note(migrate.Missing, check, "is left out: the pod has no such endpoint; add `health`")
		return nil
	case check.has("http"):
		h.HTTP = httpCheck(name, probe.get("path"), probe.get("scheme").enum("HTTP", "HTTPS"))
	default:
		h.TCP = &api.TCPCheck{Port: name}
	}
	return h
}
