package libprocess

import (
	"cmp"
	"net/http"
	"strings"
)

// Rejection describes why a master or an agent rejects a call, and what an operator can do about it. Retrying does not
// help.
type Rejection struct{ Cause, Advice string }

func (r *Rejection) Error() string { return r.Cause + ": " + r.Advice }

// ParseRejection returns the Rejection in a response with the given body, or nil if it is not a rejection. acls names
// the ACLs that the call needs.
func ParseRejection(resp *http.Response, body, acls string) *Rejection {
	switch status := resp.StatusCode; {
	case status == http.StatusUnauthorized && resp.Request.Header.Get("Authorization") == "":
		return &Rejection{"it requires credentials", "set mesos.principal and mesos.secret"}
	case status == http.StatusUnauthorized:
		return &Rejection{"it does not accept the scheduler's credentials",
			"correct mesos.principal and mesos.secret, or add them to --http_credentials of agents and " +
				"--credentials of masters"}
	case status == http.StatusForbidden:
		return &Rejection{"its --acls forbid it", "allow " + cmp.Or(acls, "the call") + " for mesos.principal"}
	case IsUnknownCall(status, body):
		return &Rejection{"its version of Mesos does not know the call", "upgrade Mesos there"}
	}
	return nil
}

// IsUnknownCall reports whether a response means that the call is newer than the master or agent. Mesos drops a type
// that it does not know when it parses a call, and then misses it (400). Mesos 1.4 fails to parse such a call if it is
// JSON. A call that is declared but not implemented gets 501.
func IsUnknownCall(status int, body string) bool {
	return status == http.StatusNotImplemented || status == http.StatusBadRequest &&
		(strings.HasSuffix(strings.TrimSpace(body), "Call: Expecting 'type' to be present") ||
			strings.Contains(body, "Failed to find enum for"))
}
