package singularity

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

type health struct {
	URI             string `json:"uri"`
	Port            int    `json:"portIndex"`
	PortNumber      int    `json:"portNumber"`
	Protocol        string `json:"protocol"`
	Delay           int    `json:"startupDelaySeconds"`
	Startup         int    `json:"startupTimeoutSeconds"`
	Interval        int    `json:"intervalSeconds"`
	Timeout         int    `json:"responseTimeoutSeconds"`
	Retries         int    `json:"maxRetries"`
	FailureStatuses []int  `json:"failureStatusCodes"`
	ResultFile      string `json:"healthcheckResultFilePath"`
}

const oldHealthFields = "healthcheckIntervalSeconds healthcheckTimeoutSeconds healthcheckPortIndex " +
	"healthcheckProtocol healthCheckProtocol healthcheckMaxRetries healthcheckMaxTotalTimeoutSeconds"

func (d *Deploy) healthcheck() *health {
	return cmp.Or(d.Health, &health{URI: d.HealthURI, Port: d.HealthPort, Protocol: d.HealthProtocol,
		Interval: d.HealthInterval, Timeout: d.HealthTimeout, Retries: d.HealthRetries})
}

func (t *translation) setHealth() {
	const skipped = "the health check is left out: add `health` to a job file if tasks can pass it"
	s, h := t.Spec, t.healthcheck()
	switch {
	case h.URI == "" && h.ResultFile == "":
		t.ignore(t.Job, "healthcheck "+oldHealthFields, "there is no URI to check")
	case t.SkipHealth:
		t.AddNote(migrate.Decide, "skipHealthchecksOnDeploy", skipped)
	case t.Request.SkipHealth:
		t.AddNote(migrate.Decide, "skipHealthchecks", skipped)
	case h.ResultFile != "":
		s.Health = commandCheck(`cd "$MESOS_SANDBOX" && ` + enterApp + "test -e " + migrate.ShellQuote(h.ResultFile))
	default:
		s.Health = t.httpCheck(h)
	}
	if s.Health != nil {
		h.setTiming(s.Health, t.HealthTotalTime)
		t.ignore(t.Job, "considerHealthyAfterRunningForSeconds", "the health check decides")
	} else if t.HealthyAfter != nil {
		s.Ready = &api.Ready{After: new(seconds(*t.HealthyAfter))}
	}
}

// setTiming counts the retries toward the startup too: in Singularity, they all come before the first success.
func (h *health) setTiming(out *api.Health, totalSeconds int) {
	out.Interval, out.Timeout = seconds(h.Interval), seconds(h.Timeout)
	out.Startup = seconds(cmp.Or(h.Startup, totalSeconds))
	if more := seconds(h.Delay) + api.Duration(h.Retries)*cmp.Or(out.Interval, api.DefaultHealthInterval); more > 0 {
		out.Startup = cmp.Or(out.Startup, api.DefaultHealthStartup) + more
	}
	if h.Retries > 0 {
		out.Failures = h.Retries + 1
	}
}

func commandCheck(line string) *api.Health {
	return &api.Health{Command: &api.CommandCheck{Command: line}}
}

func (t *translation) httpCheck(h *health) *api.Health {
	check := &api.HTTPCheck{Port: t.portName(h.Port), Path: "/" + strings.TrimPrefix(h.URI, "/"),
		FailAtOnce: h.FailureStatuses, Scheme: t.scheme(strings.ToUpper(h.Protocol))}
	if n := h.PortNumber; n != 0 {
		check.Port = cmp.Or(t.findPort(func(m api.PortMapping) bool { return m.Host == n }),
			t.findPort(func(m api.PortMapping) bool { return m.Container == n }), strconv.Itoa(n))
	} else if h.Port < 0 || h.Port >= len(t.Spec.Ports) {
		t.AddNote(migrate.Missing, "healthcheck", "the task has no port with index %d: raise numPorts", h.Port)
		return nil
	}
	return &api.Health{HTTP: check}
}

func (t *translation) scheme(protocol string) string {
	checkEnum(t.Job, "healthcheck.protocol", protocol, "HTTP", "HTTPS", "HTTP2", "HTTPS2")
	if strings.HasSuffix(protocol, "2") {
		t.AddNote(migrate.Decide, "healthcheck.protocol", "checks use HTTP/1.1, which the task must accept")
	}
	if strings.HasPrefix(protocol, "HTTPS") {
		return "https"
	}
	return ""
}
