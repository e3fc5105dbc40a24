package staleness

import "net/http"

// CauseHeader has the Cause of a stale response, if it is known.
const CauseHeader = "X-Perigee-Stale-Cause"

// Cause is why the state does not advance.
type Cause string

// The causes.
const (
	OlderJournal      Cause = "older-journal"
	UnwritableJournal Cause = "unwritable-journal"
)

// MarkCause adds a cause, unless it is "", to a stale response.
func MarkCause(h http.Header, cause Cause) {
	if cause != "" {
		h.Set(CauseHeader, string(cause))
	}
}

// Unmark removes the marks of Mark and MarkCause.
func Unmark(h http.Header) {
	h.Del(Header)
	h.Del(CauseHeader)
}

func (c Cause) describe() string {
	switch c {
	case OlderJournal:
		return "the scheduler finds no leader, since the journal has lost entries (see `perigee scheduler list`)"
	case UnwritableJournal:
		return "the scheduler cannot write its journal"
	default:
		return "the scheduler finds no leader"
	}
}
