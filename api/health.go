package api

import (
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// checkLifecycle checks the health check, stop and log settings, which all kinds of jobs have.
func (p *problems) checkLifecycle(s Spec) {
	p.checkHealth("health", s.Health, s.Ports)
	if stop := s.Stop; stop != nil {
		if stop.Drain != nil {
			p.checkDuration("stop.drain", *stop.Drain, Duration(time.Millisecond), hour)
		}
		if stop.HTTP != nil {
			p.checkPortRef("stop.http.port", stop.HTTP.Port, s.Ports)
			p.checkURLPath("stop.http.path", stop.HTTP.Path)
		}
		p.checkEnum("stop.signal", stop.Signal,
			"SIGTERM", "SIGINT", "SIGQUIT", "SIGHUP", "SIGUSR1", "SIGUSR2", "SIGWINCH", "SIGPWR", "SIGKILL")
		if stop.Grace != nil {
			p.checkDuration("stop.grace", *stop.Grace, Duration(time.Millisecond), hour)
		}
	}
	if l := s.Logs; l != nil {
		if l.Size != 0 {
			p.checkBytes("logs.size", l.Size, 64*KiB, 64*GiB)
		}
		p.checkOptionalRange("logs.keep", l.Keep, 1, 100)
	}
}

func (p *problems) checkHealth(at string, h *Health, ports []string) {
	if h == nil {
		return
	}
	p.checkProbe(at, h, ports)
	p.checkDuration(at+".interval", h.Interval, minDuration, hour)
	p.checkDuration(at+".timeout", h.Timeout, Duration(10*time.Millisecond), hour)
	p.checkDuration(at+".startup", h.Startup, minDuration, day)
	p.checkOptionalRange(at+".failures", h.Failures, 1, 1000)
}

const probeNames = "http, tcp, grpc, command and image"

// checkProbe requires exactly one valid probe.
func (p *problems) checkProbe(at string, h *Health, ports []string) {
	probes := 0
	if c := h.HTTP; c != nil {
		probes++
		p.checkProbePort(at+".http.port", c.Port, ports)
		if c.Path != "" {
			p.checkURLPath(at+".http.path", c.Path)
		}
		p.checkEnum(at+".http.scheme", c.Scheme, "http", "https")
		p.checkHeaders(at+".http.headers", c.Headers)
		for i, status := range c.FailAtOnce[:p.checkCount(at+".http.fail_at_once", len(c.FailAtOnce), 100)] {
			p.checkFailureStatus(strict.Index(at+".http.fail_at_once", i), status)
		}
	}
	if h.TCP != nil {
		probes++
		p.checkProbePort(at+".tcp.port", h.TCP.Port, ports)
	}
	if h.GRPC != nil {
		probes++
		p.checkProbePort(at+".grpc.port", h.GRPC.Port, ports)
		p.checkText(at+".grpc.service", h.GRPC.Service, 1024)
	}
	if h.Command != nil {
		probes++
		p.checkCommandProbe(at+".command", h.Command)
	}
	if h.Image {
		probes++
	}
	switch {
	case probes == 0:
		p.add(at, nil, "has no check: give one of "+probeNames)
	case probes > 1:
		p.add(at, nil, "has %d checks: give exactly one of "+probeNames, probes)
	}
}

func (p *problems) checkCommandProbe(at string, c *CommandCheck) {
	if c.Args == nil {
		p.checkRequired(at+".command", c.Command, maxCommand)
		return
	}
	p.forbid(c.Command != "", at+".command", "args has both the program and its arguments: leave out one of them")
	p.checkArgv(at+".args", c.Args)
}

var headerName = lazyregexp.New(`^[A-Za-z0-9_.-]+$`)

func (p *problems) checkHeaders(path string, headers map[string]string) {
	seen := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(headers))[:p.checkCount(path, len(headers), 32)] {
		at, key, value := strict.Join(path, name), strings.ToLower(name), headers[name]
		switch {
		case len(name) > 128 || !headerName().MatchString(name):
			p.add(at, name, "%q is not a header name: it must be up to 128 letters, digits, _, . and -",
				strict.Shorten(name))
		case key == "connection" || key == "content-length" || key == "transfer-encoding":
			p.add(at, name, "cannot be set: a check has no body, and closes its connection")
		case seen[key]:
			p.add(at, name, "is given twice: the case of header names does not matter")
		case strings.ContainsFunc(value, unicode.IsControl):
			p.add(at, nil, "must not have line breaks or other control characters")
		default:
			p.checkText(at, value, 4096)
		}
		seen[key] = true
	}
}

func (p *problems) checkFailureStatus(at string, status int) {
	switch {
	case status < 100 || status > 599:
		p.add(at, status, "%d is not an HTTP status: it must be from 100 to 599", status)
	case status >= 200 && status < http.StatusBadRequest:
		p.add(at, status, "%d is a success: a check succeeds with 200 to 399", status)
	}
}

// checkProbePort requires a declared port or a port number.
func (p *problems) checkProbePort(at, port string, ports []string) {
	number, err := strconv.Atoi(port)
	if err != nil {
		p.checkPortRef(at, port, ports)
		return
	}
	p.checkRange(at, number, 1, maxPort)
}

// checkPortRef requires name to be one of the declared ports.
func (p *problems) checkPortRef(at, name string, ports []string) {
	switch {
	case slices.Contains(ports, name) && name != "":
	case len(ports) == 0:
		p.add(at, name, "needs a port, and none is declared: add one to ports, for example ports: [http]")
	case name == "":
		p.add(at, nil, "is missing: the ports are %s", andList(ports))
	default:
		p.add(at, name, "%q is not declared: the ports are %s%s",
			strict.Shorten(name), andList(ports), didYouMean(name, ports))
	}
}

func (p *problems) checkURLPath(at, path string) {
	switch {
	case path == "":
		p.add(at, nil, "is missing: it must begin with /")
	case !strings.HasPrefix(path, "/"):
		p.add(at, path, "%q must begin with /", strict.Shorten(path))
	case strings.ContainsFunc(path, func(r rune) bool { return r <= ' ' || r == 0x7f }):
		p.add(at, path, "%q must not have spaces or control characters: write %%20 for a space", strict.Shorten(path))
	default:
		p.checkText(at, path, 2048)
	}
}

// checkService checks how instances are restarted and updated.
func (p *problems) checkService(s Spec) {
	p.checkReady(s)
	p.checkRestart("restart", s.Restart)
	p.checkUpdate(s.Update)
	p.checkIgnoredSidecars(s)
	p.checkAvailability(s)
}

func (p *problems) checkRestart(at string, r *Restart) {
	if r == nil {
		return
	}
	p.checkDuration(at+".min", r.Min, minDuration, day)
	p.checkDuration(at+".max", r.Max, minDuration, week)
	if r.Max != 0 && r.Min > r.Max {
		p.add(at+".max", r.Max.String(), "is %s, less than %s.min, %s", r.Max, at, r.Min)
	}
	p.checkDuration(at+".reset", r.Reset, minDuration, week)
}

// checkAvailability rejects settings that would prevent any instance from being replaced.
func (p *problems) checkAvailability(s Spec) {
	if s.Availability == nil {
		return
	}
	v := s.Availability.Min
	if v == "" {
		p.add("availability.min", nil, "is missing: write it as 3 or 80%%")
		return
	}
	p.checkPortion("availability.min", v, 0)
	n := s.InitialInstances()
	if (s.IsStateful() || s.Update != nil && s.Update.StopFirst) && n > 0 && v.Of(n) >= n {
		p.add("availability.min", string(v), "is %s, all of %d: with update.stop_first or volumes, one instance "+
			"at a time does not serve, so none could ever be replaced", v, n)
	}
}
