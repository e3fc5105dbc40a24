package marathon

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

func (b *builder) addHealthChecks(checks value) {
	for _, check := range checks.items() {
		// Mesos kills at the first failure instead.
		neverKills := check.get("maxConsecutiveFailures").integer(3) == 0 &&
			slices.Contains([]string{"", "HTTP", "HTTPS", "TCP"}, check.get("protocol").text())
		switch {
		case neverKills && !b.Spec.Ready.HasCheck():
			b.setReadiness(check, b.appHealth(check), "becomes `ready`, since Marathon never killed an unhealthy task")
		case !neverKills && b.Spec.Health == nil:
			b.Spec.Health = b.appHealth(check)
		default:
			b.note(migrate.Missing, check, "is left out: a job has one health check and one readiness check; "+
				"a `command` can combine several")
		}
	}
}

// setReadiness sets the readiness check, unless h is nil.
func (b *builder) setReadiness(check value, h *api.Health, note string) {
	if h != nil {
		b.Spec.Ready, b.readyWithin = b.Spec.Ready.WithCheck(h), h.Startup
		b.note(migrate.Changed, check, "%s", note)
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
	grace := b.clamp(check.get("gracePeriodSeconds"), 300, 0, day.Seconds())
	if byMesos {
		grace = max(grace, check.get("delaySeconds").number(15))
	}
	h.Startup = api.Duration(min(time.Duration(grace)*time.Second+time.Duration(h.Failures)*h.Interval.Std(), day))
	return h
}

// checkedPort returns the name or number of a check's port, or "". Mesos connected to a port number inside the
// container, and Marathon on the agent.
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
	return cmp.Or(name, strconv.Itoa(number))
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
		case !b.Spec.Ready.HasCheck():
			b.setReadiness(check, &api.Health{
				HTTP: probe, Startup: api.Duration(time.Hour),
				Interval: b.seconds(check.get("intervalSeconds"), 30, time.Hour),
				Timeout:  b.seconds(check.get("timeoutSeconds"), 10, time.Hour),
			}, "becomes `ready`: it passes with 200 to 399, and continues after the deploy; "+
				"an instance gets no traffic while it fails")
		case reflect.DeepEqual(b.Spec.Ready.HTTP, probe):
			b.note(migrate.Ignored, check, "another check sends the same request")
		default:
			b.note(migrate.Missing, check, "is left out: a job has one readiness check; "+
				"`ready.command` can combine them")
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
			h.Command.Args = args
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
