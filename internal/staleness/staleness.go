// Package staleness marks the responses of a scheduler that finds no leader or no Mesos master, and words the warning
// that commands and pages show for them. Package freshness decides whether there is a leader.
package staleness

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Header has the seconds since a leader last confirmed the state that a response reflects.
const Header = "X-Perigee-Stale"

// Mark marks a response as stale.
func Mark(h http.Header, age time.Duration) { h.Set(Header, formatAge(age)) }

func formatAge(age time.Duration) string { return strconv.Itoa(int(age.Seconds())) }

// Transport calls Warn for each stale response.
type Transport struct {
	Base http.RoundTripper
	Warn func(warning string)
	// Resolve is called when a stream of server-sent events is current, at its start or later. Unless it is nil, Warn is
	// also called when an open stream becomes stale.
	Resolve func()
	// WarnMesos, unless it is nil, is called for each response that says that Mesos is away.
	WarnMesos func(warning string)
}

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.Base.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	age := resp.Header.Get(Header)
	t.warn(age, Cause(resp.Header.Get(CauseHeader)))
	if warning := mesosWarning(resp.Header); warning != "" && t.WarnMesos != nil {
		t.WarnMesos(warning)
	}
	if t.Resolve == nil || !strings.HasPrefix(resp.Header.Get("Content-Type"), "text/event-stream") {
		return resp, nil
	}
	if age == "" {
		t.Resolve()
	}
	resp.Body = &streamBody{ReadCloser: resp.Body, transport: t}
	return resp, nil
}

// warn calls Warn if age is a number of seconds.
func (t Transport) warn(age string, cause Cause) {
	if seconds, err := strconv.ParseUint(age, 10, 32); err == nil {
		t.Warn(fmt.Sprintf("%s, so this is its state of %s ago, which may be outdated", cause.describe(),
			time.Duration(seconds)*time.Second))
	}
}
