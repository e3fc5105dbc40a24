// Package staleness marks the responses of a scheduler that finds no leader, and words the warning that commands and
// pages show for them. Package freshness decides when that is the case.
package staleness

import (
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// Header has the seconds since a leader last confirmed the state that a response reflects.
const Header = "X-Perigee-Stale"

// Mark marks a response as stale.
func Mark(h http.Header, age time.Duration) { h.Set(Header, strconv.Itoa(int(age.Seconds()))) }

// Warning returns the warning for a stale response, or "" for any other.
func Warning(h http.Header) string {
	seconds, err := strconv.ParseUint(h.Get(Header), 10, 32)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("the scheduler finds no leader, so this is its state of %s ago, which may be outdated",
		time.Duration(seconds)*time.Second)
}

// Transport calls Warn for each stale response.
type Transport struct {
	Base http.RoundTripper
	Warn func(warning string)
}

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.Base.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if warning := Warning(resp.Header); warning != "" {
		t.Warn(warning)
	}
	return resp, nil
}
