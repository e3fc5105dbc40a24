package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/cli/paging"
)

// outageWarningDelay outlasts the restart of a scheduler.
const outageWarningDelay = 5 * time.Second

// outages warns once for each period without a leader, Mesos or any scheduler. It is safe for concurrent use.
type outages struct {
	mu           sync.Mutex
	isLeaderless bool
	mesosWarning string // the last one
	lacksHistory bool   // a stream has had to wait for it
	// isFollowing is set by the commands that reconnect forever and have no other way to show that.
	isFollowing bool
	lostAt      time.Time // of the first request in a row that has reached no scheduler; zero if the last one has
	hasWarned   bool      // since lostAt
}

func (a *app) warnLeaderless(warning string) {
	a.outages.mu.Lock()
	defer a.outages.mu.Unlock()
	if !a.outages.isLeaderless {
		a.outages.isLeaderless = true
		a.warn(warning)
	}
}

func (a *app) resolveLeaderless() {
	a.outages.mu.Lock()
	defer a.outages.mu.Unlock()
	if a.outages.isLeaderless {
		a.outages.isLeaderless = false
		fmt.Fprintln(a.Err, "A scheduler leads again.")
	}
}

func (a *app) warnMesosAway(warning string) {
	a.outages.mu.Lock()
	defer a.outages.mu.Unlock()
	if warning != a.outages.mesosWarning {
		a.outages.mesosWarning = warning
		a.warn(warning)
	}
}

// warnHistoryUnavailable warns once if err says that a stream cannot begin without history.
func (a *app) warnHistoryUnavailable(err error) {
	if !paging.IsHistoryUnavailable(err) {
		return
	}
	a.outages.mu.Lock()
	defer a.outages.mu.Unlock()
	if !a.outages.lacksHistory {
		a.outages.lacksHistory = true
		a.warn("waiting for the history, which alone has this group: " + err.Error())
	}
}

// outageTransport reports when the requests of a command that follows a stream stop or resume reaching a scheduler.
type outageTransport struct {
	base http.RoundTripper
	app  *app
}

func (t outageTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	began := time.Now()
	resp, err := t.base.RoundTrip(r)
	o := &t.app.outages
	o.mu.Lock()
	defer o.mu.Unlock()
	wasAbandoned := err != nil && errors.Is(context.Cause(r.Context()), context.Canceled)
	if !o.isFollowing || wasAbandoned {
		return resp, err
	}
	switch {
	case err != nil:
		t.noteFailure(began, unreachableReason(err))
	case isFromProxyWithoutScheduler(resp):
		t.noteFailure(began, resp.Status)
	default:
		if o.hasWarned {
			fmt.Fprintln(t.app.Err, "A scheduler is reachable again.")
		}
		o.lostAt, o.hasWarned = time.Time{}, false
	}
	return resp, err
}

// noteFailure warns once an outage has lasted. The caller holds the mutex of outages.
func (t outageTransport) noteFailure(began time.Time, reason string) {
	o := &t.app.outages
	if o.lostAt.IsZero() {
		o.lostAt = began
	}
	if age := time.Since(o.lostAt); age >= outageWarningDelay && !o.hasWarned {
		o.hasWarned = true
		t.app.warn(fmt.Sprintf("no scheduler has been reachable for %s, so newer output is missing: %s; retrying",
			age.Round(time.Second), reason))
	}
}

func isFromProxyWithoutScheduler(resp *http.Response) bool {
	isGatewayError := resp.StatusCode >= http.StatusBadGateway && resp.StatusCode <= http.StatusGatewayTimeout
	return isGatewayError && resp.Header.Get("Content-Type") != "application/problem+json"
}
