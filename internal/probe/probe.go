// Package probe judges a server's response to a check, and decides what follows from it. The preflight of a stop, the
// periodic check of sources, plans and the check of a rollback all use it, so that they agree. It sends no requests.
package probe

import (
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// Depth says how much a check may cost.
type Depth uint8

// The depths.
const (
	// Light spends no pulls and no logins.
	Light Depth = iota
	// Full asks what a new task will ask.
	Full
)

// Outcome is the meaning of a response. Records contain its values.
type Outcome string

// The outcomes.
const (
	Unknown    Outcome = "" // nothing was asked, or the response says nothing about what agents would get
	Readable   Outcome = "readable"
	Down       Outcome = "down" // an outage or a rate limit, which may end by itself
	Gone       Outcome = "gone"
	Denied     Outcome = "denied"
	Expired    Outcome = "expired"     // denied after the expiry in its URL
	NotGranted Outcome = "not_granted" // the team may not use its bucket
	Unusable   Outcome = "unusable"    // nobody can download it, such as an archived object
)

// IsFault reports whether the server has refused, so that waiting does not help.
func (o Outcome) IsFault() bool { return o != Unknown && o != Readable && o != Down }

// IsDefinite reports whether the server has said if it serves the object.
func (o Outcome) IsDefinite() bool { return o == Readable || o.IsFault() }

// HoldsStop reports whether a task that works must keep running, since its replacement would probably fail.
// hasSucceeded says whether a scheduler has ever read from there. Otherwise, the server may admit only agents.
func (o Outcome) HoldsStop(hasSucceeded bool) bool {
	switch o {
	case Unknown, Readable:
		return false
	case Down, Denied:
		return hasSucceeded
	}
	return true
}

// IsLoss reports whether a source needs attention. A server that admits only agents may also hide its files, so a 404
// alone raises no alarm.
func (o Outcome) IsLoss(wasReadable bool) bool {
	return o.IsFault() && o.HoldsStop(wasReadable) && (o != Gone || wasReadable)
}

// Result is a judged response.
type Result struct {
	Outcome Outcome
	// Detail continues a sentence that begins with the object. It is "" for a readable one.
	Detail string
	// RetryAfter is not 0 if the server has asked for fewer requests.
	RetryAfter time.Duration
}

// Judge returns the meaning of a response. server is its name in Detail, such as "registry". header may be nil.
func Judge(server string, status int, header http.Header, now time.Time) Result {
	const nginxClientClosed = 499
	returned := fmt.Sprintf("its %s returned %d", server, status)
	switch {
	case status/100 == 2, status == http.StatusRequestedRangeNotSatisfiable: // the object is empty
		return Result{Outcome: Readable}
	case status == http.StatusNotFound, status == http.StatusGone:
		return Result{Outcome: Gone, Detail: "is gone: " + returned}
	case isRateLimit(status, header):
		r := Outage(returned)
		r.RetryAfter = pauseFor(header, now)
		return r
	case status == http.StatusRequestTimeout, status >= nginxClientClosed:
		return Outage(returned)
	}
	return Result{Outcome: Denied, Detail: "is refused: " + returned}
}

// Outage returns the result of a check that got no usable response.
func Outage(cause string) Result { return Result{Outcome: Down, Detail: "cannot be checked: " + cause} }

// isRateLimit reports whether a response asks for fewer requests. Some stores use 403 for that.
func isRateLimit(status int, header http.Header) bool {
	namesLimit := header.Get("Retry-After") != "" || header.Get("X-RateLimit-Remaining") == "0"
	return status == http.StatusTooManyRequests || status == http.StatusForbidden && namesLimit
}

// A server that limits requests gets no routine checks for the time in Retry-After, within these bounds.
const (
	minPause     = time.Minute
	defaultPause = 10 * time.Minute
	maxPause     = 24 * time.Hour
)

func pauseFor(header http.Header, now time.Time) time.Duration {
	pause, text := defaultPause, header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 32); err == nil {
		pause = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(text); err == nil {
		pause = at.Sub(now)
	}
	return min(max(pause, minPause), maxPause)
}
