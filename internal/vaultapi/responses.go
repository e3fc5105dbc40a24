package vaultapi

import (
	"errors"
	"net/http"
	"strings"

	"github.com/perigee-sched/perigee/internal/retry"
)

// Op is a kind of request. The same status means different things for different requests.
type Op int

// The requests that Perigee sends.
const (
	anyOp Op = iota
	OpLogin
	OpUnwrap
	OpRead
	OpRenew
	OpRevoke
)

// Verdict is the meaning of an error response.
type Verdict struct {
	Class       retry.Class
	MaybeStale  bool // a standby that has not yet replicated a new token sends this, too
	MaybeLocked bool // user lockout sends this; the attempt does not count as a failed login
	NeedsWrite  bool // the path does not support reads
}

// responses classifies errors. The first matching row applies. Without one, 5xx is transient and the rest is final.
//
// Sources: "API" is website/content/api-docs/index.mdx and "lockout" is website/content/docs/concepts/user-lockout.mdx,
// both in openbao/openbao. "Standby" is request_handling.go there. "Observed" means with Vault 2.0.1.
var responses = []struct {
	op      Op
	status  int
	message string // a substring
	verdict Verdict
}{
	{OpLogin, http.StatusBadRequest, "", Verdict{Class: retry.Denied}},                     // observed
	{OpLogin, http.StatusForbidden, "", Verdict{Class: retry.Denied, MaybeLocked: true}},   // lockout, observed
	{OpUnwrap, http.StatusBadRequest, "", Verdict{Class: retry.Expired, MaybeStale: true}}, // observed, standby
	{OpRead, http.StatusForbidden, "", Verdict{Class: retry.Denied, MaybeStale: true}},     // observed, standby
	{OpRead, http.StatusMethodNotAllowed, "", Verdict{NeedsWrite: true}},                   // API, observed
	{OpRenew, http.StatusBadRequest, "lease not found", Verdict{Class: retry.Expired}},     // observed
	{OpRenew, http.StatusForbidden, "invalid token", Verdict{Class: retry.Expired}},        // observed
	{anyOp, http.StatusForbidden, "", Verdict{Class: retry.Denied}},                        // API
	{anyOp, http.StatusNotFound, "", Verdict{Class: retry.Missing}},                        // API
	{anyOp, http.StatusTooManyRequests, "", Verdict{Class: retry.Transient}},               // API
	// A disaster recovery secondary, and a standby without an active node (474, observed at sys/health).
	{anyOp, 472, "", Verdict{Class: retry.Transient}},
	{anyOp, 474, "", Verdict{Class: retry.Transient}},
	// A Vault Enterprise standby that lags: the status codes in the Vault API docs, as client libraries quote them.
	{anyOp, http.StatusPreconditionFailed, "", Verdict{Class: retry.Transient}},
}

// Classify returns the meaning of an error, or the zero Verdict for nil. Errors without a response are transient.
func Classify(err error) Verdict {
	var e *Error
	if err == nil {
		return Verdict{}
	}
	if !errors.As(err, &e) || e.Status == 0 || e.Status >= http.StatusInternalServerError {
		return Verdict{Class: retry.Transient}
	}
	for _, row := range responses {
		if (row.op == anyOp || row.op == e.Op) && row.status == e.Status && strings.Contains(e.Message, row.message) {
			return row.verdict
		}
	}
	return Verdict{Class: retry.Final}
}

// IsRetryable reports whether the same request may succeed later.
func IsRetryable(err error) bool { return Classify(err).Class == retry.Transient }
